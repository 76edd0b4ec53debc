package systemtest

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
)

// probeWithOldProof connects as an older release does, following docs/internals/wire.md, and returns the node's verdict.
func probeWithOldProof(t *testing.T, address, secret string) tcp.Verdict {
	t.Helper()
	const helloBytes, nonceBytes, verdictOffset = 48, 32, 7
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	exchange := func(request []byte, length int) []byte {
		answer := make([]byte, length)
		conn.Write(request)
		if _, err := io.ReadFull(conn, answer); err != nil {
			t.Fatal(err)
		}
		return answer
	}
	hello := make([]byte, helloBytes-4)
	copy(hello, "USTY\x03")
	hello[verdictOffset] = byte(tcp.Challenge)
	hello = binary.LittleEndian.AppendUint32(hello, crc32.Checksum(hello, crc32.MakeTable(crc32.Castagnoli)))
	theirNonce, nonce := exchange(hello, helloBytes+nonceBytes)[helloBytes:], make([]byte, nonceBytes)
	hash := sha256.Sum256([]byte(secret))
	mac := hmac.New(sha256.New, hash[:])
	mac.Write(slices.Concat([]byte("understudy dialler"), hello, theirNonce, nonce))
	return tcp.Verdict(exchange(slices.Concat(nonce, mac.Sum(nil), mac.Sum(nil)), helloBytes)[verdictOffset])
}

func TestSecretThatIsAlsoAPassword(t *testing.T) {
	t.Parallel()
	secret := clitest.SecretFile(t, oldSecret)
	m := newMachine(t)
	m.security = []string{"--secret-file", secret}
	m.createCluster()
	warns := func() bool {
		code, out, errs := understudy(t, slices.Concat([]string{"status", "--addr", m.address}, m.security)...)
		if code != cli.ExitOK {
			t.Fatal(errs)
		}
		return strings.Contains(out, `the password of user "app" is the cluster's secret`)
	}
	m.answers("+OK +OK", "AUTH "+oldSecret, "ACL SETUSER app on >other")
	if warns() {
		t.Error("status warns of another password")
	}
	m.answers("+OK +OK", "AUTH "+oldSecret, "ACL SETUSER app >"+oldSecret)
	m.await("the warning", warns)
	if verdict := probeWithOldProof(t, m.address, oldSecret); verdict != tcp.WrongSecret {
		t.Errorf("the secret's hash got verdict %d", verdict)
	}
	clitest.WriteLines(t, secret, newSecret)
	m.await("the end of the warning", func() bool { return !warns() })

	for want, flags := range map[string][]string{
		"needs --secret-file":  {"--secret-strict"},
		"use only one of them": {"--secret-strict", "--secret-file", secret, "--secret-optional"},
	} {
		if code, _, errs := understudy(t, append([]string{"status", "--addr", m.address}, flags...)...); code == cli.ExitOK || !strings.Contains(errs, want) {
			t.Errorf("%q: exit code %d, %s", flags, code, errs)
		}
	}
}
