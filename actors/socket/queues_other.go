//go:build !linux

package socket

func limitUnsent(uintptr, int) {}

func isCongested(uintptr) bool { return false }

func receiveLimit(uintptr) int { return 0 }

func receivedBytes(uintptr) int { return 0 }

func limitReceiving(uintptr, int) {}

func limitAccepted(uintptr, int) {}
