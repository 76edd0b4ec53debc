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

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/ring"
)

// The ports that error messages use in example addresses.
const (
	PeerPort       = "7100"
	RedisPort      = "7000"
	ReplicaPort    = "7300"
	StandalonePort = "6379"
	SentinelPort   = "26379"
)

// schemes matches URL schemes such as "redis://".
var schemes = regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://`)

const memberForm = "ID=ADDRESS/REDIS, such as 1=10.0.0.1:7100/10.0.0.1:7000"

// ParseMember reads ID=ADDRESS/REDIS.
func ParseMember(text string) (ring.Member, error) {
	text = tcp.HidePasswords(text)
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

// Canonical normalizes an address, so that different spellings of one address compare equal.
func Canonical(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	number, _ := strconv.Atoi(port)
	return strings.ToLower(strings.TrimSuffix(host, ".")) + " " + strconv.Itoa(number)
}

// CheckAddresses returns an error if one of the addresses from a flag is invalid.
func CheckAddresses(flag, port string, addresses ...string) error {
	for _, address := range addresses {
		if err := CheckAddress(address, port); err != nil {
			return fmt.Errorf("--%s: %w", flag, err)
		}
	}
	return nil
}

// checkReachable is like CheckAddress, but also requires a host, because other machines dial the address.
func checkReachable(address, port string) error {
	if err := CheckAddress(address, port); err != nil {
		return err
	}
	if strings.HasPrefix(address, ":") {
		return fmt.Errorf("%q has no host: use an address that other machines can reach, such as 10.0.0.1%s", address, address)
	}
	return nil
}

// CheckAddress returns an error if text is not host:port. The error suggests what was probably meant, and uses port in
// its example.
func CheckAddress(text, port string) error {
	text = tcp.HidePasswords(text)
	if err := checkText(text); err != nil {
		return err
	}
	if fixed := schemes.ReplaceAllString(text, ""); fixed != text {
		fixed, _, _ = strings.Cut(fixed[strings.LastIndexByte(fixed, '@')+1:], "/") // strips user:password@ and /database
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

// checkHost returns an error if host is neither an IP address nor a valid host name.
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

// isSeparator reports whether r is a character that people commonly use to separate addresses.
func isSeparator(r rune) bool { return unicode.IsSpace(r) || r == ';' || r == '|' }

// withPort returns the likely host:port form of an address that lacks a port, or of an IPv6 address that lacks
// brackets.
func withPort(text, port string) string {
	if _, number, err := net.SplitHostPort(text); err == nil && number != "" {
		return text
	}
	i := strings.LastIndexByte(text, ':')
	if i > 0 && isIP(text[:i]) && isNumber(text[i+1:]) {
		return net.JoinHostPort(text[:i], text[i+1:]) // ::1:7100 is a valid IP address, but probably means [::1]:7100
	}
	if i == 1 && text[0] == ':' && len(text) > len("::99") {
		return net.JoinHostPort("::", text[2:]) // ::7100 probably means [::]:7100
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

// checkText rejects the invisible and look-alike characters that word processors, chat programs and input methods
// insert. The error shows the plain spelling.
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

// toASCII returns the ASCII character that r probably stands for. It returns -1 if r should be dropped, and the
// replacement character if the meaning is unclear.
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

// ListenAt returns the address to bind for an advertised address. An IP address is bound as it is. For a host name, the
// port is bound on all interfaces, because the name may resolve differently on its own machine: often to a loopback
// address, as in Debian's /etc/hosts, or not yet at all, as in Kubernetes.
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

// IsUnspecified reports whether an address has no host or a wildcard host, such as 0.0.0.0.
func IsUnspecified(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}

// Shown formats a listen address for messages.
func Shown(address string) string {
	if strings.HasPrefix(address, ":") {
		return "*" + address
	}
	return address
}

// isLocalhost reports whether a host name always refers to the local machine.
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
