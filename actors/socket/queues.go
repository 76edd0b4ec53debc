package socket

import (
	"cmp"
	"context"
	"net"
	"syscall"
	"time"
)

// These functions bound the memory that the kernel holds for a socket. They look through TLS. Limits take effect only on Linux.

// LimitUnsent makes writes block while about bytes have not been sent yet. Bytes that are on their way do not count, so the limit
// does not slow down a long link. The kernel may exceed it by one packet of 64 KiB, which [IsCongested] detects.
func LimitUnsent(c net.Conn, bytes int) {
	control(plainConn(c), func(fd uintptr) { limitUnsent(fd, bytes) })
}

// IsCongested reports whether the send queue is known to be at its limit.
func IsCongested(c net.Conn) (congested bool) {
	control(plainConn(c), func(fd uintptr) { congested = isCongested(fd) })
	return congested
}

// AwaitUncongested waits until [IsCongested] is false, or until the write deadline.
func AwaitUncongested(c net.Conn) error {
	plain, ok := plainConn(c).(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := plain.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Write(func(fd uintptr) bool { return !isCongested(fd) })
}

// ReceiveLimit returns how much memory the receive queue may take now, or zero if that is unknown. The kernel raises that limit for a
// fast connection, up to several MiB.
func ReceiveLimit(c net.Conn) (bytes int) {
	control(plainConn(c), func(fd uintptr) { bytes = receiveLimit(fd) })
	return bytes
}

// RoundTrip returns the shortest recent round trip to the peer, or zero if that is unknown. The size that a receive queue needs is
// proportional to it.
func RoundTrip(c net.Conn) (shortest time.Duration) {
	control(plainConn(c), func(fd uintptr) { shortest = roundTrip(fd) })
	return shortest
}

// IsReceiveQueueFull reports whether the receive queue is known to be near its limit, and the peer has had to stop.
func IsReceiveQueueFull(c net.Conn) (full bool) {
	control(plainConn(c), func(fd uintptr) { full = receivedBytes(fd) > receiveLimit(fd)/4*3 && !offersWindow(fd) })
	return full
}

// MinReceiveBytes is the lowest limit for [LimitReceiving]. A sender that has seen a larger window stalls if the window cannot hold
// its largest packets.
const MinReceiveBytes = 128 << 10

// LimitReceiving fixes the memory of the receive queue. That also limits what the peer can send in each round trip. Lower the
// limit only while the queue is full. Otherwise the kernel drops packets that it has invited, and the peer backs off for seconds.
func LimitReceiving(c net.Conn, bytes int) {
	control(plainConn(c), func(fd uintptr) { limitReceiving(fd, max(bytes, MinReceiveBytes)) })
}

// HoldReceiving keeps the receive queue at its present size.
func HoldReceiving(c net.Conn) { control(plainConn(c), holdReceiving) }

// ReleaseReceiving undoes [HoldReceiving] and [LimitReceiving], so that the queue grows as needed. It reports false if the
// kernel cannot do that.
func ReleaseReceiving(c net.Conn) (released bool) {
	control(plainConn(c), func(fd uintptr) { released = resizeReceiving(fd, max(receiveLimit(fd), MinReceiveBytes)) })
	return released
}

// Listen is [net.Listen] for plain TCP. [LimitAccepted] does not work with Multipath TCP, which package net would choose.
func Listen(address string) (net.Listener, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	return config.Listen(context.Background(), "tcp", address)
}

// LimitAccepted sets the first size of the receive queue for the connections that a listener establishes from now on. Any size
// works, and zero restores the usual size. The queue grows as the connection is read, unless [HoldReceiving] prevents that. The
// function does nothing on a kernel that could not let it grow.
func LimitAccepted(l net.Listener, bytes int) {
	control(plainListener(l), func(fd uintptr) { resizeReceiving(fd, cmp.Or(bytes, MinReceiveBytes)) })
}

// DiscardOnClose makes Close reset the connection. Otherwise the kernel keeps the send queue for as long as the peer does not read.
func DiscardOnClose(c net.Conn) {
	if plain, ok := plainConn(c).(interface{ SetLinger(seconds int) error }); ok {
		_ = plain.SetLinger(0) // it fails only if the connection is closed
	}
}
