package socket

func mayHaveInput(uintptr) bool { return true }

func isReadable(uintptr) bool { return false }
