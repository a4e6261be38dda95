package parse

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/transform"

	"choir.example/internal/data/charset"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// Decoding records how a file's text is read.
type Decoding struct {
	// legacy names the non-Unicode encoding in use. It is empty for Unicode, and while a file has
	// shown no need for its table's saved encoding.
	legacy string
}

// Explain adds the encoding in use to an encoding error. It returns other errors unchanged.
func (d *Decoding) Explain(err error) error {
	if d.legacy == "" || !errors.Is(err, validate.ErrEncoding) {
		return err
	}
	return fmt.Errorf("%w (the file was read as %s)", err, d.legacy)
}

// legacyReader converts text in a non-Unicode encoding to UTF-8. A file that is UTF-8 already
// passes through unchanged, so that a flag or a saved encoding cannot garble it.
type legacyReader struct {
	in       *bufio.Reader
	name     string // the encoding
	explicit bool   // whether the user named it for this file
	decoding *Decoding
	rest     io.Reader // reads the text after its ASCII prefix; nil until that prefix ends
}

func (l *legacyReader) Read(b []byte) (int, error) {
	if l.rest != nil {
		return l.rest.Read(b)
	}
	if _, err := l.in.Peek(1); err != nil {
		return 0, err
	}
	head, _ := l.in.Peek(min(l.in.Buffered(), len(b)))
	switch at := slices.IndexFunc(head, l.endsASCII); {
	case at < 0:
		return l.in.Read(b[:len(head)])
	case at > 0:
		return l.in.Read(b[:at])
	}
	unicode, err := l.isUTF8()
	switch {
	case err != nil:
		return 0, err
	case unicode:
		l.decoding.legacy = ""
		l.rest = l.in
	default:
		l.decoding.legacy = l.name
		l.rest = transform.NewReader(l.in, strictDecoder{charset.Get(l.name).NewDecoder()})
	}
	return l.rest.Read(b)
}

func (l *legacyReader) endsASCII(b byte) bool {
	return b >= utf8.RuneSelf || b == '\x1b' && l.name == "iso-2022-jp"
}

// isUTF8 reports whether the upcoming text is UTF-8 rather than the named encoding.
func (l *legacyReader) isUTF8() (bool, error) {
	// An error can be ignored here, because it is returned again when the text is read.
	text, _ := l.in.Peek(BufferSize)
	// A full buffer may end in the middle of a character.
	for len(text) > BufferSize-utf8.UTFMax+1 && !utf8.Valid(text) {
		text = text[:len(text)-1]
	}
	if !utf8.Valid(text) {
		return false, nil
	}
	if _, oneByte := charset.Get(l.name).(*charmap.Charmap); oneByte {
		return true, nil
	}
	// A few two-byte characters can be valid UTF-8 by chance, such as 女装 in GBK.
	const maxByChance = 3
	seen := map[rune]bool{}
	western := false
	for _, r := range string(text) {
		if r >= utf8.RuneSelf {
			seen[r] = true
			western = western || r <= 0xff
		}
		if utf8.RuneLen(r) > 2 || len(seen) > maxByChance {
			return true, nil
		}
	}
	if western && l.explicit {
		return false, usererr.WithKind(errors.New("the text is also valid as UTF-8, which needs no "+
			"--encoding"), validate.ErrEncoding)
	}
	return western, nil
}

// strictDecoder turns bytes that are invalid in an encoding into invalid UTF-8 rather than U+FFFD,
// so that their row is rejected.
type strictDecoder struct{ transform.Transformer }

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = d.Transformer.Transform(dst, src, atEOF)
	for rest := dst[:written]; ; {
		at := bytes.Index(rest, []byte("\ufffd"))
		if at < 0 {
			return written, read, err
		}
		rest = rest[at+copy(rest[at:], "\xfe\xfe\xfe"):]
	}
}
