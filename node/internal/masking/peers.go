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
	peersHint    = "write one line for each peer, as `choir node fingerprint` prints it there"
)

// Fingerprint returns what peers write to pin the node with this key.
func Fingerprint(key ed25519.PublicKey) string {
	return fmt.Sprintf("%x", seal.KeyFingerprint(key))
}

// ReadPeers returns the fingerprints in a file of peers, sorted, each once, and without the node's
// own. A line has a fingerprint and then any text, such as a name; # begins a comment. A file that
// pins nobody is an error, because no pins would mean trust in everybody.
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
			return nil, fmt.Errorf("policy.peers: %s:%d: %.70q is no fingerprint of 64 hexadecimal "+
				"digits; %s", path, i+1, words[0], peersHint)
		}
		if slices.ContainsFunc(words[1:], hasFingerprint) {
			return nil, fmt.Errorf("policy.peers: %s:%d has two fingerprints; %s", path, i+1, peersHint)
		}
		if pin != seal.KeyFingerprint(own) {
			pins = append(pins, pin)
		}
	}
	slices.SortFunc(pins, func(a, b [32]byte) int { return bytes.Compare(a[:], b[:]) })
	switch pins = slices.Compact(pins); {
	case len(pins) == 0:
		return nil, fmt.Errorf("policy.peers: %s lists no other node; %s", path, peersHint)
	case len(pins) > maxPeers:
		return nil, fmt.Errorf("policy.peers: %s lists %d nodes; keep at most %d", path, len(pins),
			maxPeers)
	}
	return pins, nil
}

func parseFingerprint(word string) (pin [32]byte, ok bool) {
	b, err := hex.DecodeString(word)
	copy(pin[:], b)
	return pin, err == nil && len(b) == len(pin)
}

// hasFingerprint also finds one that follows a name, where a file without a last newline was joined
// to the next.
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
		err = errors.New(path + " has more than a megabyte")
	}
	return string(b), err
}
