package masking

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"choir.example/privacy/seal"
)

const (
	maxPeers     = 1024
	maxPeersFile = 1 << 20 // bytes
	peersHint    = "write one line per peer, as printed by `choir node fingerprint` on that peer"
)

// Fingerprint returns the fingerprint of a node's public key. Other nodes add this fingerprint to
// their peers file to mark the node as trusted.
func Fingerprint(key ed25519.PublicKey) string {
	return fmt.Sprintf("%x", seal.KeyFingerprint(key))
}

// ReadPeers returns the fingerprints in a peers file, sorted and deduplicated. It omits this node's
// own fingerprint. Each line holds a fingerprint followed by any text, such as a name; # starts a
// comment. ReadPeers returns an error if the file lists no peers, because an empty list would mean
// that every node is trusted.
func ReadPeers(path string, own ed25519.PublicKey) (pins [][32]byte, err error) {
	text, err := readSmall(path)
	if err != nil {
		return nil, fmt.Errorf("policy.peers: %w; %s", err, peersHint)
	}
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		pin, ok := parseFingerprint(words[0])
		if !ok {
			return nil, fmt.Errorf("policy.peers: %s:%d: %.70q is not a fingerprint of 64 hexadecimal "+
				"digits; %s", path, i+1, words[0], peersHint)
		}
		if slices.ContainsFunc(words[1:], hasFingerprint) {
			return nil, fmt.Errorf("policy.peers: %s:%d has two fingerprints; %s", path, i+1, peersHint)
		}
		if pin != seal.KeyFingerprint(own) {
			pins = append(pins, pin)
		}
	}
	switch pins = distinctPins(pins); {
	case len(pins) == 0:
		return nil, fmt.Errorf("policy.peers: %s lists no other node; %s", path, peersHint)
	case len(pins) > maxPeers:
		return nil, fmt.Errorf("policy.peers: %s lists %d nodes; the maximum is %d", path, len(pins),
			maxPeers)
	}
	return pins, nil
}

// distinctPins sorts the pins and removes duplicates, in place.
func distinctPins(pins [][32]byte) [][32]byte {
	slices.SortFunc(pins, func(a, b [32]byte) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(pins)
}

func parseFingerprint(word string) (pin [32]byte, ok bool) {
	b, err := hex.DecodeString(word)
	copy(pin[:], b)
	return pin, err == nil && len(b) == len(pin)
}

// hasFingerprint reports whether the given word ends with a fingerprint. This happens if two peers
// files were concatenated without a newline between them. The last name in the first file then runs
// into the first fingerprint of the second.
func hasFingerprint(word string) bool {
	_, ok := parseFingerprint(word[max(0, len(word)-64):])
	return ok
}

func readSmall(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxPeersFile+1))
	if len(b) > maxPeersFile {
		err = errors.New(path + " is larger than 1 MiB")
	}
	return string(b), err
}
