// Package httptoken keeps the bearer tokens of a node's prediction server in the node's directory.
// Backups and moves carry the token, so that the clients of a replaced node keep working.
package httptoken

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

const (
	// File holds the token.
	File = "http.token"
	// PredictFile holds the token that can only predict.
	PredictFile = "predict.token"
	// formerFile holds the digest of an adopted token, and then the token that it has replaced.
	formerFile = File + ".former"

	minLength = 32
)

// Open reads the token. It generates a new one if the file is missing or damaged.
func Open(dir string, rand io.Reader) (string, error) {
	path := filepath.Join(dir, File)
	b, err := seal.ReadPrivate(path)
	if errors.Is(err, os.ErrNotExist) {
		return generate(dir, rand)
	}
	if err != nil {
		return "", fmt.Errorf("read token: %w", err)
	}
	token := strings.TrimSpace(string(b))
	if isDamaged(token) {
		sealedfile.RecordRepair(dir, File, "generated a new token; give it to all clients")
		return generate(dir, rand)
	}
	if len(token) < minLength {
		return "", fmt.Errorf("the token in %s has %d characters; expected at least %d; remove "+
			"the file to get a new token", path, len(token), minLength)
	}
	return token, nil
}

// isDamaged reports whether the text of a token file looks corrupted. That is the case if the text
// is a truncated hexadecimal token, or contains bytes that are invalid in an HTTP header.
//
// Any other token that is too short was probably chosen by the node owner. It is not treated as
// damaged, because a damaged token is silently replaced, whereas the owner should get an error.
func isDamaged(text string) bool {
	return len(text) < minLength && strings.Trim(text, "0123456789abcdef") == "" ||
		!utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl)
}

func generate(dir string, rand io.Reader) (string, error) {
	b := make([]byte, 32)
	if _, err := io.ReadFull(rand, b); err != nil {
		return "", fmt.Errorf("generate token: %w", err)
	}
	token := hex.EncodeToString(b)
	return token, write(dir, token)
}

func write(dir, token string) error {
	return seal.WriteFile(filepath.Join(dir, File), []byte(token+"\n"))
}

// ForPredictions returns the token that can only predict, or "" for an empty token. It is a one-way
// function of the full token, so it follows that token through backups, moves and revocations.
func ForPredictions(token string) string {
	if token == "" {
		return ""
	}
	mac := hmac.New(sha256.New, []byte(token))
	mac.Write([]byte("choir prediction token"))
	return hex.EncodeToString(mac.Sum(nil))
}

// SaveForPredictions writes the prediction token that belongs to a token, unless the file has it.
func SaveForPredictions(dir, token string) error {
	path := filepath.Join(dir, PredictFile)
	want := ForPredictions(token) + "\n"
	if has, err := seal.ReadPrivate(path); err == nil && string(has) == want {
		return nil
	}
	return seal.WriteFile(path, []byte(want))
}

// Read returns the token, or "" if the node has no usable one. It changes nothing.
func Read(dir string) string {
	b, _ := os.ReadFile(filepath.Join(dir, File)) // Open reports an unreadable file
	token := strings.TrimSpace(string(b))
	if len(token) < minLength || isDamaged(token) {
		return ""
	}
	return token
}

// Adopt replaces the node's token with that of the node that it replaces. Clients may already use
// the node's own token, so [Former] returns it from then on. An empty token changes nothing.
func Adopt(dir, token string) error {
	own := Read(dir)
	if token == "" || token == own {
		return nil
	}
	if own != "" {
		former := digest(token) + "\n" + own + "\n"
		if err := seal.WriteFile(filepath.Join(dir, formerFile), []byte(former)); err != nil {
			return err
		}
	}
	if err := write(dir, token); err != nil {
		return err
	}
	return SaveForPredictions(dir, token)
}

// Former returns the token that [Adopt] replaced with `current`, or "". Changing the current token
// therefore revokes both.
func Former(dir, current string) string {
	b, _ := seal.ReadPrivate(filepath.Join(dir, formerFile)) // most nodes have no such file
	replacedBy, former, _ := strings.Cut(strings.TrimSpace(string(b)), "\n")
	if replacedBy != digest(current) || len(former) < minLength {
		return ""
	}
	return former
}

func digest(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }
