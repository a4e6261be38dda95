//go:build !linux

package memory

import "unsafe"

func mapPages(unsafe.Pointer, uintptr) {}
