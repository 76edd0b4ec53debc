package resp

import (
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// startSentinel returns the Redis port and the Sentinel port of node 1, which is the master. Node 3 has no Sentinel port.
// If there are certificates, the Sentinel port uses TLS.
func startSentinel(t *testing.T, c Config, certificates ...tls.Certificate) (data, sentinel string) {
	store := newFake()
	for i := range store.nodes.Members {
		store.nodes.Members[i].Standalone = fmt.Sprintf("10.0.0.%d:6379", i+1)
	}
	store.nodes.Members[0].Sentinel, store.nodes.Members[1].Sentinel = "10.0.0.1:26379", "10.0.0.2:26379"
	c.Store = store
	s, data := start(t, c)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if certificates != nil {
		l = tls.NewListener(l, &tls.Config{Certificates: certificates})
	}
	go s.ServeSentinel(l) // until start's cleanup closes the server
	return data, l.Addr().String()
}

// expectParts takes pairs of an inline command and a text that its reply must contain.
func expectParts(t *testing.T, c *servertest.Conn, commandsAndReplies ...string) {
	t.Helper()
	for i := 0; i < len(commandsAndReplies); i += 2 {
		if got, want := c.DoInline(commandsAndReplies[i]), commandsAndReplies[i+1]; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", commandsAndReplies[i], got, want)
		}
	}
}

const (
	askForMaster = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"
	masterHost   = "10.0.0.1"
	// staticCluster is how SENTINEL FAILOVER fails with the fake store, once it is permitted.
	staticCluster = "no directory group"
)

func TestSentinelPortNeedsALoginByDefault(t *testing.T) {
	_, address := startSentinel(t, Config{Password: isSecret})
	expectParts(t, servertest.Dial(t, address),
		askForMaster, noLogin, "SUBSCRIBE +switch-master", noLogin, "INFO", noLogin, "HELLO 3", noLoginHello,
		"AUTH wrong", wrongPassword, "AUTH secret", "OK", askForMaster, masterHost,
		"SENTINEL SENTINELS mymaster", "*1\r\n", "INFO sentinel", "status=ok,address=10.0.0.1:6379,slaves=2,sentinels=2")
}

func TestGuestsOnlyDiscoverAndListen(t *testing.T) {
	const loginTimeout = 200 * time.Millisecond
	data, address := startSentinel(t, Config{Password: isSecret, SentinelLoginOptional: true, LoginTimeout: loginTimeout})
	guest, listener := servertest.Dial(t, address), servertest.Dial(t, address)
	expectParts(t, listener, "PSUBSCRIBE *", "psubscribe")
	expectParts(t, guest, "HELLO 3", "sentinel", askForMaster, masterHost, "ROLE", "mymaster", "GET k", "unknown command")
	for _, command := range []string{
		"SENTINEL FAILOVER mymaster", "SENTINEL RESET *", "SENTINEL CONFIG GET *", "CLIENT KILL TYPE pubsub", "CLIENT LIST",
		"ACL LIST", "PUBLISH +reboot x",
	} {
		expectParts(t, guest, command, noLogin)
	}
	expectParts(t, guest, "CLIENT PAUSE 100", "unknown subcommand", "SHUTDOWN", "unknown command",
		"AUTH wrong", wrongPassword, "HELLO 3 AUTH default wrong", wrongPassword, "SENTINEL RESET *", noLogin)
	expectParts(t, servertest.Dial(t, data), "PING", "NOAUTH")

	time.Sleep(2 * loginTimeout)
	expectParts(t, guest, "AUTH secret", "OK", "SENTINEL FAILOVER mymaster", staticCluster, "SENTINEL RESET my*", ":1")
	if got := listener.ReceiveRaw(); !strings.Contains(got, "+reset-master\r\n$29\r\nmaster mymaster 10.0.0.1 6379") {
		t.Errorf("the listener received %q", got)
	}
	expectParts(t, servertest.Dial(t, address), "SUBSCRIBE "+strings.Join(eventChannels, " "), "subscribe")
	expectParts(t, servertest.Dial(t, address), "SUBSCRIBE "+long(MaxNameBytes+1), "exceeds the limit")
}

func TestSentinelChangesNeedTheirOwnRight(t *testing.T) {
	d := &fakeDirectory{node: onlyDefaultUser()}
	d.state.Map = newFake().Map().Map
	data, address := startSentinel(t, Config{Users: d.node, Directory: d, SentinelLoginOptional: true})
	admin := servertest.Dial(t, data)
	for rules, want := range map[string][2]string{
		"+sentinel +subscribe &+switch-master": {masterHost, "NOPERM"},
		"+@all -@dangerous":                    {masterHost, "NOPERM"},
		"+@all -sentinel":                      {"NOPERM", "NOPERM"},
		"+get":                                 {"NOPERM", "NOPERM"},
		"+sentinel|failover +sentinel":         {masterHost, staticCluster},
		"+sentinel +@admin":                    {masterHost, staticCluster},
	} {
		expectParts(t, admin, "ACL SETUSER app reset on >pw "+rules, "OK")
		expectParts(t, servertest.Dial(t, address), "AUTH app pw", "OK", askForMaster, want[0], "SENTINEL FAILOVER mymaster", want[1])
	}
	expectParts(t, admin, "ACL SETUSER default -@all", "OK")
	expectParts(t, servertest.Dial(t, address), askForMaster, masterHost, "SENTINEL FAILOVER mymaster", "NOPERM")
}

func TestSentinelPortUsesTLSForGuestsToo(t *testing.T) {
	_, address := startSentinel(t, Config{Password: isSecret, SentinelLoginOptional: true}, selfSigned(t))
	socket, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true}) // the certificate is self-signed
	if err != nil {
		t.Fatal(err)
	}
	expectParts(t, servertest.NewConn(t, socket), askForMaster, masterHost, "SENTINEL RESET *", noLogin)
	plain := servertest.Dial(t, address)
	plain.SendRaw(askForMaster + "\r\n")
	if v, err := plain.TryReceive(); err == nil {
		t.Errorf("a client without TLS received %v", v)
	}
}

func TestSentinelPortSharesTheConnectionLimit(t *testing.T) {
	data, address := startSentinel(t, Config{MaxConnections: 2})
	first := servertest.Dial(t, address)
	expectParts(t, first, "PING", "PONG")
	expectParts(t, servertest.Dial(t, data), "PING", "PONG")
	servertest.Dial(t, address).ExpectRest("-ERR max number of clients reached\r\n")
	expectParts(t, first, "INFO stats", "rejected_connections:1", "INFO clients", "connected_clients:1")
}

func TestGuestsLeaveSlotsForOtherClients(t *testing.T) {
	data, address := startSentinel(t, Config{Password: isSecret, SentinelLoginOptional: true, MaxConnections: loginShare * minLogins})
	var guests []*servertest.Conn
	for range minLogins + 1 {
		guests = append(guests, servertest.Dial(t, address))
		expectParts(t, guests[len(guests)-1], "SUBSCRIBE +switch-master", "subscribe")
	}
	guests[0].ExpectRest("-" + tooManyLogins + "\r\n")
	expectParts(t, servertest.Dial(t, data), "AUTH secret", "OK")
}

func TestSentinelPortIsAServerOfItsOwn(t *testing.T) {
	data, address := startSentinel(t, Config{})
	client, sentinel := servertest.Dial(t, data), servertest.Dial(t, address)
	expectParts(t, client, "CLIENT PAUSE 600000", "OK")
	expectParts(t, sentinel, askForMaster, masterHost)
	expectParts(t, client, "CLIENT UNPAUSE", "OK", "CLIENT KILL TYPE normal", ":0")
	expectParts(t, sentinel, "CLIENT KILL TYPE normal", ":0")
}
