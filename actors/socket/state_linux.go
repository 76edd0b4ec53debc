package socket

import (
	"time"

	"golang.org/x/sys/unix"
)

func peerClosed(fd uintptr) bool { return hasEvent(fd, unix.POLLRDHUP) }

// isSilent requires several attempts, because the last one may still be on its way and an earlier one may have been lost.
func isSilent(fd uintptr, d time.Duration) bool {
	const attempts, answerMillis = 3, 1000
	info := tcpInfo(fd)
	ignoresProbes := info.Probes >= attempts // any acknowledgement resets this count
	// A host without memory answers a retransmission without accepting it, which does not reset that count.
	lastIsUnanswered := info.Last_data_sent >= answerMillis && info.Last_ack_recv > info.Last_data_sent
	ignoresData := info.Retransmits >= attempts && lastIsUnanswered
	return (ignoresProbes || ignoresData) && time.Duration(info.Last_ack_recv)*time.Millisecond >= d
}

func limitProbeInterval(fd uintptr, d time.Duration) {
	const rtoMaxMillis = 44 // TCP_RTO_MAX_MS, which older kernels refuse
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, rtoMaxMillis, int(d.Milliseconds()))
}

func cork(fd uintptr, corked bool) {
	value := 0
	if corked {
		value = 1
	}
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, value) // it only changes how bytes are packed
}

// progress needs two system calls, and repeats them if an acknowledgement arrives in between. The counts stay valid after a reset.
func progress(fd uintptr) Progress {
	const mostAttempts = 8
	info := tcpInfo(fd)
	var queued uint32
	for range mostAttempts {
		queued, _ = unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ) // zero in a sandbox that lacks it
		before := info.Bytes_acked
		if info = tcpInfo(fd); info.Bytes_acked == before {
			break
		}
	}
	written := int64(info.Bytes_acked) + int64(queued)
	return Progress{
		Written: written, Sent: written - int64(info.Notsent_bytes), Acknowledged: int64(info.Bytes_acked),
		IsOpen: info.State != unix.BPF_TCP_CLOSE,
	}
}

func tcpInfo(fd uintptr) unix.TCPInfo {
	info, _ := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) // all zero after an error
	return *info
}
