//go:build !linux

package memory

import "unsafe"

func prefaultPages(unsafe.Pointer, uintptr) {}
