package parse

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"unicode/utf8"
)

// lazyDecoder reads a file whose predecessors were in windows-1252 or GBK. It passes ASCII on,
// which is the same in all of them and in UTF-8, and chooses one encoding at the first other line.
type lazyDecoder struct {
	in     *bufio.Reader
	usual  string
	sample *EncodingSample // reads from in
	rest   io.Reader       // nil until the encoding is chosen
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

// nextLines returns the next lines outside ASCII, without using them up.
func (t *lazyDecoder) nextLines() []byte {
	head, _ := t.in.Peek(BufferSize) // an error recurs when the text is read
	if len(head) == BufferSize {
		if end := bytes.LastIndexAny(head, "\r\n"); end > 0 {
			head = head[:end]
		} else { // a long line may be cut within a character
			head = bytes.TrimRightFunc(head, func(r rune) bool { return r >= utf8.RuneSelf })
		}
	}
	var next EncodingSample
	next.observe(append(bytes.Clone(head), '\n'))
	return next.lines
}

// likelyEncoding returns the usual encoding, unless lines outside ASCII clearly have another.
func likelyEncoding(lines []byte, usual string) string {
	// Some short words of GBK, such as 女装, are UTF-8 by chance, but of letters that are rare.
	common := func(r rune) bool { return r >= utf8.RuneSelf && r < 0x100 || r >= 0x800 }
	if len(lines) == 0 || contradicts(lines, usual) ||
		utf8.Valid(lines) && bytes.ContainsFunc(lines, common) {
		return guessEncoding(lines)
	}
	return usual
}
