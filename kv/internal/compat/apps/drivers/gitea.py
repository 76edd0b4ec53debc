"""Uses a Gitea site whose queues, cache and sessions are in Redis."""

import json
import os
import subprocess
import sys
import tempfile
import urllib.parse
import urllib.request
from http.cookiejar import CookieJar

from driver import http_get, wait_until

ADDRESS = "127.0.0.1:3000"
USER, PASSWORD = "tester", "a test password"

CONFIG = """
WORK_PATH = {directory}
[server]
HTTP_ADDR = 127.0.0.1
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
[security]
INSTALL_LOCK = true
[oauth2]
ENABLED = false
[log]
LEVEL = Warn
[cron.update_checker]
ENABLED = false
[queue]
TYPE = redis
CONN_STR = {url}
[cache]
ADAPTER = redis
HOST = {url}
[session]
PROVIDER = redis
PROVIDER_CONFIG = {url}
"""


class Gitea:
    def __init__(self, url: str) -> None:
        directory = tempfile.mkdtemp()
        self.config = os.path.join(directory, "app.ini")
        with open(self.config, "w") as file:
            file.write(CONFIG.format(directory=directory, url=url))
        os.environ["GITEA_I_AM_BEING_UNSAFE_RUNNING_AS_ROOT"] = "true"  # every user is root in the test's namespace
        self.cookies = CookieJar()
        self.browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(self.cookies))

    def command(self, *args: str) -> list[str]:
        return [os.path.join(os.path.dirname(sys.executable), "gitea"), "--config", self.config, *args]

    def cookie(self, name: str) -> str:
        return next((cookie.value or "" for cookie in self.cookies if cookie.name == name), "")

    def session_id(self) -> str:
        return self.cookie("i_like_gitea")

    def get(self, path: str) -> str:
        return self.browser.open(f"http://{ADDRESS}{path}").read().decode()

    def post(self, path: str, **fields: str) -> str:
        form = urllib.parse.urlencode({"_csrf": self.cookie("_csrf"), **fields}).encode()
        return self.browser.open(f"http://{ADDRESS}{path}", form).read().decode()

    def log_in(self) -> None:
        wait_until("Gitea has started", lambda: '"pass"' in http_get(ADDRESS, "/api/healthz"))
        user = "--username", USER, "--password", PASSWORD, "--email", "tester@example.com"
        subprocess.run(self.command("admin", "user", "create", "--admin", *user), check=True, stdout=sys.stderr)
        self.post("/user/login", user_name=USER, password=PASSWORD)
        assert self.is_logged_in()

    def is_logged_in(self) -> bool:
        try:
            return "tester@example.com" in self.get("/user/settings")
        except OSError:
            return False

    def cache_works(self) -> bool:
        """Gitea's own check writes, reads and deletes a key. It warns if that is slow."""
        try:
            return "Cache test successful" in self.post("/-/admin/config/test_cache")
        except OSError:
            return False

    def create_repository(self) -> None:
        self.post("/repo/create", uid="1", repo_name="project")

    def create_issue(self, number: int) -> None:
        self.post(f"/{USER}/project/issues/new", title=f"word{number:04}")

    def finds_issue(self, number: int) -> bool:
        """A worker adds each issue to the search index, after it has taken the issue from a queue."""
        try:
            return bool(json.loads(self.get(f"/{USER}/project/issues/search?q=word{number:04}")))
        except OSError:
            return False
