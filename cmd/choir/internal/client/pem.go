package client

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/privacy/seal"
)

// ReadPEM reads all PEM blocks from a file. The PEM type of every block must equal `kind`.
func ReadPEM(path, kind string) ([][]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parsePEM(path, kind, b)
}

func parsePEM(path, kind string, b []byte) ([][]byte, error) {
	var out [][]byte
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != kind {
			return nil, fmt.Errorf("%s contains a %s; expected a %s", path, block.Type, kind)
		}
		out = append(out, block.Bytes)
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%s contains no PEM-encoded %s", path, kind)
	}
	return out, nil
}

// WritePEM writes PEM blocks to a file with mode 0600. `kind` is the PEM type of the blocks.
func WritePEM(path, kind string, blocks ...[]byte) error {
	var b []byte
	for _, body := range blocks {
		b = append(b, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: body})...)
	}
	return seal.WriteFile(path, b)
}

// ReadKey reads a private key from a file, which must be readable only by its owner.
func ReadKey(path string) (ed25519.PrivateKey, error) {
	b, err := cli.ReadSecret("private key", path)
	if err != nil {
		return nil, err
	}
	der, err := parsePEM(path, "PRIVATE KEY", b)
	if err != nil {
		return nil, err
	}
	key, err := x509.ParsePKCS8PrivateKey(der[0])
	if err != nil {
		return nil, fmt.Errorf("read private key %s: %w", path, err)
	}
	if k, ok := key.(ed25519.PrivateKey); ok {
		return k, nil
	}
	return nil, fmt.Errorf("private key %s has type %T; expected Ed25519", path, key)
}

// SaveCredential writes a credential into a context's directory.
func SaveCredential(dir string, role seal.Role, c *seal.Credential) error {
	der, err := x509.MarshalPKCS8PrivateKey(c.Key)
	if err != nil {
		return fmt.Errorf("save credential: %w", err)
	}
	if err := WritePEM(filepath.Join(dir, string(role)+".key"), "PRIVATE KEY", der); err != nil {
		return err
	}
	return WritePEM(filepath.Join(dir, string(role)+".crt"), "CERTIFICATE", c.Chain...)
}
