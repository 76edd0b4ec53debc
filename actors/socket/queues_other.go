//go:build !linux

package socket

import "time"

func limitUnsent(uintptr, int) {}

func isCongested(uintptr) bool { return false }

func receiveLimit(uintptr) int { return 0 }

func roundTrip(uintptr) time.Duration { return 0 }

func receivedBytes(uintptr) int { return 0 }

func offersWindow(uintptr) bool { return false }

func limitReceiving(uintptr, int) {}

func holdReceiving(uintptr) {}

func resizeReceiving(uintptr, int) bool { return false }
