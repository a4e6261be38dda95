package inference

import (
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// TokenFile is the name of the file in the node's directory that holds the bearer token. Sending
// feedback or rows always requires the token. On a non-loopback address, or if Config.RequireToken
// is set, all requests except health probes require it.
const TokenFile = "http.token"

var errToken = errors.New("the bearer token is missing or wrong: send \"Authorization: Bearer …\" with the contents of " + TokenFile + " from the node's directory")

// token is the bearer token that clients use to authenticate.
type token string

// openToken reads the token. It generates a new one if the file is missing or damaged.
func openToken(dir string, rand io.Reader) (token, error) {
	path := filepath.Join(dir, TokenFile)
	b, err := seal.ReadPrivate(path)
	if errors.Is(err, os.ErrNotExist) {
		return newToken(path, rand)
	}
	if err != nil {
		return "", fmt.Errorf("read token: %w", err)
	}
	text := strings.TrimSpace(string(b))
	if isDamagedToken(text) {
		sealedfile.RecordRepair(dir, TokenFile, "generated a new token; give it to all clients")
		return newToken(path, rand)
	}
	if len(text) < 32 {
		return "", fmt.Errorf("the token in %s has %d characters; expected at least 32; remove the "+
			"file to get a new token", path,
			len(text))
	}
	return token(text), nil
}

// isDamagedToken reports whether the text of a token file looks corrupted. That is the case if the
// text is a truncated hexadecimal token, or contains bytes that are invalid in an HTTP header.
//
// Any other token that is too short was probably chosen by the node owner. It is not treated as
// damaged, because a damaged token is silently replaced, whereas the owner should get an error.
func isDamagedToken(text string) bool {
	return len(text) < 32 && strings.Trim(text, "0123456789abcdef") == "" ||
		!utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl)
}

func newToken(path string, rand io.Reader) (token, error) {
	b := make([]byte, 32)
	if _, err := io.ReadFull(rand, b); err != nil {
		return "", fmt.Errorf("generate token: %w", err)
	}
	text := hex.EncodeToString(b)
	return token(text), seal.WriteFile(path, []byte(text+"\n"))
}

// authorizes reports whether a request's Authorization header contains the token.
func (t token) authorizes(r *http.Request) bool { return t.matches(r.Header.Get("Authorization")) }

// matches reports whether the value of an Authorization header is "Bearer" followed by the token.
// The word "Bearer" is not case-sensitive.
func (t token) matches(credentials string) bool {
	scheme, shown, _ := strings.Cut(credentials, " ")
	return strings.EqualFold(scheme, "Bearer") && t != "" &&
		subtle.ConstantTimeCompare([]byte(strings.TrimLeft(shown, " ")), []byte(t)) == 1
}
