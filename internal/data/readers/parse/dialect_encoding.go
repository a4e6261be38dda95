package parse

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"unicode/utf8"
)

// lazyDecoder converts a file to UTF-8, and chooses the source encoding only when it reaches the
// first non-ASCII line. It is used if the table's earlier files were in windows-1252 or GBK. ASCII
// text passes through unchanged, because it is the same in all these encodings.
type lazyDecoder struct {
	in     *bufio.Reader
	usual  string
	sample *EncodingSample // collects evidence of the encoding from the underlying reader
	rest   io.Reader       // reads the remaining text; nil until the encoding is chosen
}

func newLazyDecoder(seen *EncodingSample, usual string) *lazyDecoder {
	in := bufio.NewReaderSize(seen.r, BufferSize)
	seen.r = in
	return &lazyDecoder{in: in, usual: usual, sample: seen}
}

func (t *lazyDecoder) Read(b []byte) (int, error) {
	if t.rest != nil {
		return t.rest.Read(b)
	}
	if _, err := t.in.Peek(1); err != nil {
		return 0, err
	}
	head, _ := t.in.Peek(min(t.in.Buffered(), len(b)))
	if !isASCII(head) {
		other := slices.IndexFunc(head, func(x byte) bool { return x >= utf8.RuneSelf })
		head = head[:bytes.LastIndexAny(head[:other], "\r\n")+1]
	}
	if len(head) > 0 || len(b) == 0 {
		return t.in.Read(b[:len(head)])
	}
	t.rest = t.sample.decoded(likelyEncoding(t.nextLines(), t.usual))
	return t.rest.Read(b)
}

// nextLines returns the upcoming lines that contain non-ASCII bytes, without consuming them.
func (t *lazyDecoder) nextLines() []byte {
	// An error can be ignored here, because it is returned again when the text is read.
	head, _ := t.in.Peek(BufferSize)
	if len(head) == BufferSize {
		if end := bytes.LastIndexAny(head, "\r\n"); end > 0 {
			head = head[:end]
		} else {
			// The buffer holds no complete line. Trim its trailing non-ASCII bytes, because it may
			// end in the middle of a character.
			head = bytes.TrimRightFunc(head, func(r rune) bool { return r >= utf8.RuneSelf })
		}
	}
	var next EncodingSample
	next.observe(append(bytes.Clone(head), '\n'))
	return next.lines
}

// likelyEncoding chooses the character encoding for a file's non-ASCII lines. `usual` is the
// encoding of the table's earlier files, and is returned unless the lines clearly use a different
// one.
func likelyEncoding(lines []byte, usual string) string {
	// Some short words in the GBK encoding, such as 女装, happen to be valid UTF-8. Read as UTF-8,
	// they turn into rare characters. Valid UTF-8 is therefore convincing only if it contains a
	// common non-ASCII character.
	common := func(r rune) bool { return r >= utf8.RuneSelf && r < 0x100 || r >= 0x800 }
	if len(lines) == 0 || contradicts(lines, usual) ||
		utf8.Valid(lines) && bytes.ContainsFunc(lines, common) {
		return guessEncoding(lines)
	}
	return usual
}
