package seal

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/usererr"
)

var (
	// ErrToken is wrapped by the errors that ParseToken returns for a malformed token.
	ErrToken = errors.New("not a valid token")
	// ErrUnfitToken is wrapped by errors about a token that is well-formed but cannot be used, for
	// example because it has expired or is for another federation. A new token fixes such an error.
	ErrUnfitToken = errors.New("the token has expired or is for another role or federation")
)

const (
	tokenPrefix = "choir-token-1."
	tokenSecret = 32 // length of a token's secret in bytes
)

// Token is the enrolment token that a new node receives. It contains the coordinators' addresses,
// the fingerprint of the root to trust, and a secret.
type Token struct {
	ID        string
	Secret    []byte
	Root      string // fingerprint of the federation's root
	Addresses []string
	Labels    map[string]string
	Role      Role
	Expires   time.Time // expiry time, truncated to milliseconds
	Officers  [][]byte  // SHA-256 of each officer's public key
}

// NewToken returns an enrolment token with a random id and a secret of 32 bytes. The addresses are
// those of the coordinators, in the order in which a node will try them.
func NewToken(
	role Role, root string, addresses []string, labels map[string]string, expires time.Time,
	rand io.Reader,
) (*Token, error) {
	b := make([]byte, 8+tokenSecret)
	if _, err := io.ReadFull(rand, b); err != nil {
		return nil, fmt.Errorf("create token: %w", err)
	}
	t := &Token{
		ID: hex.EncodeToString(b[:8]), Secret: b[8:], Root: root, Addresses: addresses, Labels: labels,
		Role:    role,
		Expires: time.UnixMilli(expires.UnixMilli()),
	}
	if err := t.validate(); err != nil {
		return nil, fmt.Errorf("create token: %w", err)
	}
	return t, nil
}

// validate returns an error if a field of the token is missing or invalid.
func (t *Token) validate() error {
	fingerprint, err := hex.DecodeString(t.Root)
	switch {
	case t.ID == "":
		return errors.New("the token has no id")
	case len(t.Secret) != tokenSecret:
		return fmt.Errorf("the token's secret has %d bytes; expected %d", len(t.Secret), tokenSecret)
	case err != nil || len(fingerprint) != sha256.Size:
		return fmt.Errorf("the token's root %q is not a fingerprint", t.Root)
	case t.Role == RoleNone || !slices.Contains(Roles(), t.Role):
		return fmt.Errorf("the token's role %q is unknown", t.Role)
	case slices.ContainsFunc(t.Officers, func(key []byte) bool { return len(key) != sha256.Size }):
		return errors.New("an officer key in the token is not a SHA-256 fingerprint")
	case len(t.Addresses) == 0:
		return errors.New("the token contains no coordinator address")
	}
	return nil
}

// Check returns an error that wraps ErrExpired and ErrUnfitToken if the token has expired.
func (t *Token) Check(now time.Time) error {
	if !now.Before(t.Expires) {
		return usererr.WithKind(fmt.Errorf("token %s expired at %s; ask the operator for a new one: %w",
			t.ID, t.Expires.UTC().Format(time.DateTime), ErrExpired), ErrUnfitToken)
	}
	return nil
}

// LogValue returns the token's id, so that logs never contain its secret.
func (t *Token) LogValue() slog.Value { return slog.StringValue("token " + t.ID) }

// SecretHash returns the SHA-256 of the secret. The coordinators store only this hash, never the
// secret.
func (t *Token) SecretHash() [32]byte { return sha256.Sum256(t.Secret) }

// String encodes the token as one line of text. Anyone who reads the text can use the token, so
// keep it out of logs and command lines.
func (t *Token) String() string {
	var w canon.Writer
	w.String(t.ID)
	w.Bytes(t.Secret)
	w.String(t.Root)
	w.Uint(uint64(len(t.Addresses)))
	for _, a := range t.Addresses {
		w.String(a)
	}
	w.Uint(uint64(len(t.Labels)))
	for _, k := range slices.Sorted(maps.Keys(t.Labels)) {
		w.String(k)
		w.String(t.Labels[k])
	}
	w.String(string(t.Role))
	w.Int(t.Expires.UnixMilli())
	// Omit the list of officer keys if it is empty, so that older tokens, which lack this field,
	// keep the same encoding.
	if len(t.Officers) > 0 {
		w.Uint(uint64(len(t.Officers)))
		for _, key := range t.Officers {
			w.Bytes(key)
		}
	}
	sum := sha256.Sum256(w.Buf)
	w.Fixed(sum[:8])
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(w.Buf)
}

// ParseToken parses the result of Token.String. Surrounding white space is ignored.
func ParseToken(text string) (*Token, error) {
	body, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok {
		return nil, fmt.Errorf("%w: the text does not start with %q", ErrToken, tokenPrefix)
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(body)
	if err != nil || len(b) < 8 {
		return nil, fmt.Errorf("%w: the text is truncated or damaged", ErrToken)
	}
	b, check := b[:len(b)-8], b[len(b)-8:]
	if sum := sha256.Sum256(b); !bytes.Equal(sum[:8], check) {
		return nil, fmt.Errorf("%w: the checksum is wrong, so the text is truncated or mistyped",
			ErrToken)
	}
	r := canon.NewReader(b)
	t := &Token{ID: r.String(), Secret: bytes.Clone(r.Bytes()), Root: r.String()}
	for n := r.Len(1); len(t.Addresses) < n && r.Err() == nil; {
		t.Addresses = append(t.Addresses, r.String())
	}
	for n := r.Len(2); n > 0 && r.Err() == nil; n-- {
		if t.Labels == nil {
			t.Labels = map[string]string{}
		}
		k := r.String()
		t.Labels[k] = r.String()
	}
	t.Role = Role(r.String())
	t.Expires = time.UnixMilli(r.Int())
	if r.More() {
		for n := r.Len(1); len(t.Officers) < n && r.Err() == nil; {
			t.Officers = append(t.Officers, bytes.Clone(r.Bytes()))
		}
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrToken, err)
	}
	if t.String() != tokenPrefix+body {
		return nil, fmt.Errorf("%w: the encoding is not canonical", ErrToken)
	}
	if err := t.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrToken, err)
	}
	return t, nil
}
