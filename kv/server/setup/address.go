package setup

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/understudy-kv/understudy/ring"
)

// The ports that addresses have in examples.
const (
	PeerPort       = "7100"
	RedisPort      = "7000"
	ReplicaPort    = "7300"
	StandalonePort = "6379"
)

// schemes are what URLs have before an address.
var schemes = regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://`)

const memberForm = "ID=ADDRESS/REDIS, such as 1=10.0.0.1:7100/10.0.0.1:7000"

// ParseMember reads ID=ADDRESS/REDIS.
func ParseMember(text string) (ring.Member, error) {
	if err := checkText(text); err != nil {
		return ring.Member{}, fmt.Errorf("--members: %w", err)
	}
	if strings.Count(text, "=") > 1 && strings.ContainsFunc(text, isSeparator) {
		return ring.Member{}, fmt.Errorf("--members: %q: separate members with commas", text)
	}
	if fixed := schemes.ReplaceAllString(text, ""); fixed != text {
		return ring.Member{}, fmt.Errorf("--members: %q contains a URL scheme: write %s", text, fixed)
	}
	number, addresses, ok := strings.Cut(text, "=")
	address, redis, both := strings.Cut(addresses, "/")
	id, err := strconv.ParseUint(number, 10, 63)
	if !ok || !both || err != nil || id == 0 || address == "" || redis == "" {
		return ring.Member{}, fmt.Errorf("--members: %q is not of the form %s", text, memberForm)
	}
	m := ring.Member{ID: id, Address: address, Redis: redis}
	return m, checkMemberAddresses(m)
}

func checkMemberAddresses(m ring.Member) error {
	if err := cmp.Or(checkReachable(m.Address, PeerPort), checkReachable(m.Redis, RedisPort)); err != nil {
		return fmt.Errorf("--members: member %d: %w", m.ID, err)
	}
	return nil
}

// CheckMembers returns an error if a member has an invalid address, or shares its ID or an address with another.
func CheckMembers(members []ring.Member) error {
	numbers, addresses := map[ring.NodeID]bool{}, map[string]ring.NodeID{}
	for _, m := range members {
		if m.ID == 0 || m.ID >= 1<<63 {
			return fmt.Errorf("--members: ID %d is not between 1 and %d", m.ID, uint64(1<<63-1))
		}
		if err := checkMemberAddresses(m); err != nil {
			return err
		}
		if numbers[m.ID] {
			return fmt.Errorf("--members: two members have ID %d: IDs must be unique", m.ID)
		}
		numbers[m.ID] = true
		for _, address := range []string{m.Address, m.Redis} {
			other, taken := addresses[Canonical(address)]
			if taken && other == m.ID {
				return fmt.Errorf("--members: member %d uses %s as both its peer and Redis address: use different ports", m.ID, address)
			}
			if taken {
				return fmt.Errorf("--members: members %d and %d both use %s: addresses must be unique", other, m.ID, address)
			}
			addresses[Canonical(address)] = m.ID
		}
	}
	return nil
}

// Canonical is one spelling for all that mean the same address.
func Canonical(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	number, _ := strconv.Atoi(port)
	return strings.ToLower(strings.TrimSuffix(host, ".")) + " " + strconv.Itoa(number)
}

// CheckAddresses says what is wrong with the addresses that a flag holds.
func CheckAddresses(flag, port string, addresses ...string) error {
	for _, address := range addresses {
		if err := CheckAddress(address, port); err != nil {
			return fmt.Errorf("--%s: %w", flag, err)
		}
	}
	return nil
}

// checkReachable is CheckAddress for one that others dial, which needs a host.
func checkReachable(address, port string) error {
	if err := CheckAddress(address, port); err != nil {
		return err
	}
	if strings.HasPrefix(address, ":") {
		return fmt.Errorf("%q has no host: use an address that other machines can reach, such as 10.0.0.1%s", address, address)
	}
	return nil
}

// CheckAddress says why a text is not host:port, and what was probably meant. The port is
// for an example.
func CheckAddress(text, port string) error {
	if err := checkText(text); err != nil {
		return err
	}
	if fixed := schemes.ReplaceAllString(text, ""); fixed != text {
		fixed, _, _ = strings.Cut(fixed[strings.LastIndexByte(fixed, '@')+1:], "/") // user:password@, /database
		return fmt.Errorf("%q is a URL: write only %s", text, withPort(fixed, port))
	}
	if i := strings.IndexFunc(text, isSeparator); i >= 0 {
		return fmt.Errorf("%q contains %q: expected host:port, with commas between addresses", text, text[i:i+1])
	}
	host, number, err := net.SplitHostPort(text)
	if err != nil || number == "" {
		if fixed := withPort(text, port); CheckAddress(fixed, port) == nil {
			what := "has no port"
			if strings.Count(text, ":") > 1 && !strings.HasPrefix(text, "[") {
				what = "has an IPv6 address without brackets"
			}
			return fmt.Errorf("%q %s: write %s", text, what, fixed)
		}
		return fmt.Errorf("%q is not of the form host:port, such as 10.0.0.1:%s or [fd00::1]:%s", text, port, port)
	}
	if n, err := strconv.ParseUint(number, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q: the port must be a number from 1 to 65535, such as %s", text, port)
	}
	return checkHost(text, host)
}

// checkHost says why what stands before the port is neither an address nor a name.
func checkHost(text, host string) error {
	if isIP(host) {
		return nil
	}
	if isNumber(strings.ReplaceAll(host, ".", "")) || strings.Contains(host, ":") {
		return fmt.Errorf("%q: %s is not an IP address", text, host)
	}
	if host == "*" {
		return fmt.Errorf("%q: to use all interfaces, write only %s", text, text[1:])
	}
	if i := strings.IndexFunc(host, func(r rune) bool { return !isHostRune(r) }); i >= 0 {
		return fmt.Errorf("%q: %q is not allowed in a host name", text, host[i:i+1])
	}
	return nil
}

func isHostRune(r rune) bool {
	return (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') || r == '-' || r == '.' || r == '_'
}

// isSeparator reports whether people put r between addresses.
func isSeparator(r rune) bool { return unicode.IsSpace(r) || r == ';' || r == '|' }

// withPort makes host:port of what has no port, or an IPv6 address without brackets.
func withPort(text, port string) string {
	if _, number, err := net.SplitHostPort(text); err == nil && number != "" {
		return text
	}
	i := strings.LastIndexByte(text, ':')
	if i > 0 && isIP(text[:i]) && isNumber(text[i+1:]) {
		return net.JoinHostPort(text[:i], text[i+1:]) // ::1:7100 is an address too, but hardly meant
	}
	if i == 1 && text[0] == ':' && len(text) > len("::99") {
		return net.JoinHostPort("::", text[2:]) // the same of all interfaces
	}
	if ip := strings.Trim(text, "[]"); isIP(ip) {
		return net.JoinHostPort(ip, port)
	}
	host, _, _ := strings.Cut(text, ":")
	return net.JoinHostPort(host, port)
}

func isIP(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// checkText refuses what looks like plain text but is not, as word processors, chats and
// input methods leave it, and says how to write it.
func checkText(text string) error {
	fixed := strings.Map(toASCII, text)
	if fixed == text {
		return nil
	}
	for _, r := range text {
		if toASCII(r) == r {
			continue
		}
		if r == '"' || r == '\'' || r == '`' {
			return fmt.Errorf("%s contains quotation marks: write %s", text, fixed)
		}
		if toASCII(r) == unicode.ReplacementChar {
			return fmt.Errorf("%q contains %q (%U): host names must be ASCII, so write international names as xn--…", text, r, r)
		}
		return fmt.Errorf("%q contains %q (%U), which only looks like plain text: write %s", text, r, r, fixed)
	}
	return nil
}

// toASCII returns the character that was meant, -1 for none, or the replacement character
// if that is unclear.
func toASCII(r rune) rune {
	switch {
	case r == '"' || r == '\'' || r == '`':
		return -1
	case r <= unicode.MaxASCII:
		return r
	case r >= '！' && r <= '～': // the full-width forms, in the order of ASCII
		return r - '！' + '!'
	case r == '。':
		return '.'
	case r == '、':
		return ','
	case r == '∶' || r == '꞉':
		return ':'
	case unicode.Is(unicode.Pd, r) || r == '−':
		return '-'
	case unicode.IsSpace(r):
		return ' '
	case unicode.In(r, unicode.Cf, unicode.Pi, unicode.Pf, unicode.Cc):
		return -1
	}
	return unicode.ReplacementChar
}

// ListenAt returns where a member listens whose address others know. An IP address is that
// of one interface. What a name stands for on the machine that bears it tells nothing about
// how others reach it: often it is a loopback address, as in Debian's /etc/hosts, or none
// yet, as in Kubernetes. So the port of a name is open on all interfaces.
func ListenAt(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if isIP(host) || isLocalhost(host) {
		return address
	}
	return net.JoinHostPort("", port)
}

// IsUnspecified reports whether an address names no machine, as that of all interfaces does.
func IsUnspecified(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}

// Shown is how people know an address to listen at.
func Shown(address string) string {
	if strings.HasPrefix(address, ":") {
		return "*" + address
	}
	return address
}

// isLocalhost reports whether a name means this machine wherever it is said.
func isLocalhost(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	switch host {
	case "localhost", "localhost.localdomain", "localhost4", "localhost6", "ip6-localhost", "ip6-loopback":
		return true
	}
	return strings.HasSuffix(host, ".localhost")
}

// IsLoopback reports whether only this machine reaches an address.
func IsLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, noIP := netip.ParseAddr(host)
	return err == nil && ((noIP == nil && ip.Unmap().IsLoopback()) || (noIP != nil && isLocalhost(host)))
}
