package audit

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
)

// Bundle is an audit bundle: a single file with everything that a third party needs to verify a
// federation's history.
type Bundle struct {
	Root    []byte  // root certificate, DER
	Chains  []Chain // certificate chains of the coordinators that signed Head
	Records [][]byte
	Head    Head
}

// Chain is a coordinator's certificate chain, leaf first.
type Chain struct {
	Name         string
	Certificates [][]byte
}

// bundleMagic is the first line of a bundle file.
const bundleMagic = "choir-bundle-1\n"

func (b *Bundle) visit(v visitor) {
	v.bytes(&b.Root)
	list(v, &b.Chains, func(c *Chain) {
		v.str(&c.Name)
		list(v, &c.Certificates, v.bytes)
	})
	list(v, &b.Records, v.bytes)
	b.Head.visit(v)
}

// Encode returns the contents of the bundle file: a header line, the canonical encoding, and a
// SHA-256 checksum.
func (b Bundle) Encode() []byte { return frameBundle(encode(&b)) }

// frameBundle adds the header line and the checksum to an encoded bundle.
func frameBundle(encoding []byte) []byte {
	out := append([]byte(bundleMagic), encoding...)
	sum := sha256.Sum256(out)
	return append(out, sum[:]...)
}

// errBundle is wrapped by the errors that report an invalid or incomplete bundle file.
var errBundle = errors.New("decode bundle")

// verifyChecksum checks the header line and checksum of a bundle file without loading it into
// memory, and then seeks back to the start. Errors that do not wrap errBundle are read errors.
func verifyChecksum(file io.ReadSeeker) error {
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	first, sum, check := make([]byte, len(bundleMagic)), sha256.New(), make([]byte, sha256.Size)
	if size >= int64(len(first)+len(check)) {
		if _, err := io.ReadFull(file, first); err != nil {
			return err
		}
	}
	if string(first) != bundleMagic {
		return fmt.Errorf("%w: the file is not an audit bundle, or is truncated", errBundle)
	}
	sum.Write(first)
	if _, err := io.CopyN(sum, file, size-int64(len(first)+len(check))); err != nil {
		return err
	}
	if _, err := io.ReadFull(file, check); err != nil {
		return err
	}
	if !bytes.Equal(sum.Sum(nil), check) {
		return fmt.Errorf("%w: checksum does not match; the file is damaged or truncated", errBundle)
	}
	_, err = file.Seek(0, io.SeekStart)
	return err
}

// DecodeBundle decodes a file written by Bundle.Encode. It rejects any other encoding.
func DecodeBundle(file []byte) (*Bundle, error) {
	if err := verifyChecksum(bytes.NewReader(file)); err != nil {
		return nil, err
	}
	b := &Bundle{}
	if err := decode("bundle", file[len(bundleMagic):len(file)-sha256.Size], b); err != nil {
		return nil, err
	}
	return b, nil
}

// Decoded decodes all records of a bundle.
func (b *Bundle) Decoded() ([]Record, error) {
	out := make([]Record, len(b.Records))
	for i, raw := range b.Records {
		r, err := Decode(raw)
		if err != nil {
			return nil, fmt.Errorf("record %d: %w", i, err)
		}
		out[i] = r
	}
	return out, nil
}
