package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A member listens on its own address if that is an IP address, and on all interfaces otherwise.
func TestListenAddress(t *testing.T) {
	for address, want := range map[string]string{ // any order: the cases are independent
		"10.0.0.1:7100":       "10.0.0.1:7100",
		"[fd00::1%eth0]:7100": "[fd00::1%eth0]:7100",
		"127.0.0.1:7100":      "127.0.0.1:7100",
		"localhost:7100":      "localhost:7100",
		"db1.localhost.:7100": "db1.localhost.:7100",
		"db1:7100":            ":7100",
		"db-0.db.svc:7100":    ":7100",
	} {
		if got := ListenAt(address); got != want {
			t.Errorf("%s listens at %s, want %s", address, got, want)
		}
	}
}

func TestPasswordFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	for name, row := range map[string]struct{ text, password, problem string }{
		"plain":       {"secret", "secret", ""},
		"a line":      {"secret\n", "secret", ""},
		"Windows":     {"\ufeffsecret\r\n", "secret", ""},
		"spaces":      {" two words \n", " two words ", ""},
		"no ASCII":    {"pässword\n", "pässword", ""},
		"empty":       {"", "", "is empty"},
		"only a line": {"\r\n", "", "is empty"},
		"blank line":  {"secret\n\n", "secret", ""},
		"blank lines": {"\r\n secret \r\n \t\r\n\r\n", " secret ", ""},
		"two lines":   {"user\n\nsecret\n", "", "has more than one line"},
		"UTF-16":      {"\xff\xfes\x00\n\x00", "", "is UTF-16: save it as UTF-8"},
		"blanks":      {" \t\u00a0\r\n", "", "contains only whitespace"},
		"no mark":     {"s\x00e\x00", "", "as UTF-16 does"},
		"long":        {strings.Repeat("x", MaxPasswordBytes+1), "", "has more than 16384 bytes"},
	} {
		if err := os.WriteFile(path, []byte(row.text), 0o600); err != nil {
			t.Fatal(err)
		}
		password, err := ReadPassword(path)
		if string(password) != row.password || (err == nil) != (row.problem == "") || (err != nil && !strings.Contains(err.Error(), row.problem)) {
			t.Errorf("%s: %q, %v", name, password, err)
		}
	}
}
