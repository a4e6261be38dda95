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

// legacyReader converts text in a non-Unicode encoding to UTF-8. It chooses the decoder at the
// first byte that is not ASCII.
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
	var err error
	if l.rest, err = l.decoder(); err != nil {
		return 0, err
	}
	return l.rest.Read(b)
}

func (l *legacyReader) endsASCII(b byte) bool {
	return b >= utf8.RuneSelf || b == '\x1b' && l.name == "iso-2022-jp"
}

// decoder returns the reader for the upcoming text. Text in a one-byte encoding is practically
// never valid UTF-8, but a few words in another encoding can be, such as 女装 in GBK. Only the
// user can decide that case. The user's encoding is used or refused, but never replaced.
func (l *legacyReader) decoder() (io.Reader, error) {
	encoding := charset.Get(l.name)
	_, oneByte := encoding.(*charmap.Charmap)
	// An error can be ignored here, because it is returned again when the text is read.
	text, _ := l.in.Peek(BufferSize)
	// A full buffer may end in the middle of a character.
	for len(text) > BufferSize-utf8.UTFMax+1 && !utf8.Valid(text) {
		text = text[:len(text)-1]
	}
	switch {
	case text[0] < utf8.RuneSelf, !utf8.Valid(text), l.explicit && !oneByte:
		l.decoding.legacy = l.name
		return transform.NewReader(l.in, strictDecoder{encoding.NewDecoder()}), nil
	case l.explicit:
		l.decoding.legacy = ""
		return nil, fmt.Errorf("the text is UTF-8, not %s; omit --encoding", l.name)
	case !oneByte:
		return nil, usererr.WithKind(fmt.Errorf("the text is valid UTF-8, but earlier files were %s; "+
			"pass --encoding utf-8 or --encoding %[1]s", l.name), validate.ErrEncoding)
	}
	return l.in, nil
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
