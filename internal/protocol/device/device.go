// Package device names devices: nodes that hold one person's rows and are online only briefly.
//
// A device's name is derived from its random key. The name therefore says nothing about the person,
// no other key can claim it, and every component can tell a device from a shop by the name alone.
package device

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

const (
	// Population is the value of the job key `population` that selects devices.
	Population = "devices"
	// Role is the role of a token that enrols a device. The device's certificate is a node's.
	Role = "device"

	prefix    = "device-"
	nameBytes = 14
)

// Name returns the name of the device with the given public key.
func Name(key []byte) string {
	digest := sha256.Sum256(append([]byte("choir/device/v1"), key...))
	return prefix + hex.EncodeToString(digest[:nameBytes])
}

// IsName reports whether a node's name is that of a device.
func IsName(name string) bool {
	digits, ok := strings.CutPrefix(name, prefix)
	return ok && len(digits) == 2*nameBytes && strings.Trim(digits, "0123456789abcdef") == ""
}
