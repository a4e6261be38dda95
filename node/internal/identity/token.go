package identity

import (
	"fmt"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

const tokenFile = "last-token"

// LoadToken returns the last join token that the node owner supplied, or an empty token if there is
// none.
func LoadToken(dir string, box *seal.Box) (*seal.Token, error) {
	file := sealedfile.MirroredIn(dir, tokenFile, box)
	text, ok, err := readReplaceable(file, "removed; an enrolled node does not need a token")
	if err != nil || !ok {
		return &seal.Token{}, err
	}
	token, err := seal.ParseToken(string(text))
	if err != nil {
		return nil, fmt.Errorf("last token: %w; remove %s", err, file.Paths())
	}
	return token, nil
}

// SaveToken saves a token so that LoadToken can return it.
func SaveToken(dir string, box *seal.Box, token *seal.Token) error {
	return sealedfile.MirroredIn(dir, tokenFile, box).Write([]byte(token.String()))
}
