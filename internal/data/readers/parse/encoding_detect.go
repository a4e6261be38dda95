package parse

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// EncodingSample is a reader that collects a file's first non-ASCII lines as evidence of its
// encoding. Read fails if these lines contradict the encoding that is being used to decode the
// file.
type EncodingSample struct {
	r     io.Reader
	given string
	lines []byte // the collected lines, including their line endings
	part  []byte // the incomplete last line of the previous read
	err   error
}

const sampleBytes = 1 << 14 // maximum size of the sample

func (c *EncodingSample) Read(b []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.r.Read(b)
	before := len(c.lines)
	if before >= sampleBytes {
		return n, err
	}
	if end := bytes.LastIndexAny(b[:n], "\r\n") + 1; end > 0 {
		first := bytes.IndexAny(b[:n], "\r\n") + 1
		c.observe(append(c.part, b[:first]...))
		c.observe(b[first:end])
		c.part = append(c.part[:0], b[end:n]...)
	} else if len(c.part) < maxRow {
		c.part = append(c.part, b[:n]...)
	}
	if errors.Is(err, io.EOF) {
		c.observe(append(c.part, '\n'))
		c.part = nil
	}
	if len(c.lines) > before && contradicts(c.lines, c.given) {
		c.err = c.Explain(usererr.WithKind(fmt.Errorf("the text is not encoded in %s", c.given),
			validate.ErrEncoding))
		return 0, c.err
	}
	return n, err
}

// observe adds the non-ASCII lines of text to the sample. text must consist of complete lines.
func (c *EncodingSample) observe(text []byte) {
	if isASCII(text) {
		return
	}
	for line := range bytes.Lines(text) {
		if len(c.lines) < sampleBytes && !isASCII(line) {
			c.lines = append(c.lines, line...)
		}
	}
}

func isASCII(text []byte) bool {
	var all uint64
	for ; len(text) >= 8; text = text[8:] {
		all |= binary.LittleEndian.Uint64(text)
	}
	for _, b := range text {
		all |= uint64(b)
	}
	return all&0x8080808080808080 == 0
}

// Explain adds the likely encoding, and how to select it, to an encoding error. It returns other
// errors unchanged.
func (c *EncodingSample) Explain(err error) error {
	if !errors.Is(err, validate.ErrEncoding) || c.err != nil {
		return err
	}
	switch guess := guessEncoding(c.lines); guess {
	case c.given:
	case dialects.EncodingWindows, dialects.EncodingGBK:
		return fmt.Errorf("%w; the text looks like %s, so use --encoding %[2]s", err, guess)
	case dialects.EncodingUTF8:
		if c.given != "" {
			return fmt.Errorf("%w; the text looks like UTF-8, which needs no --encoding", err)
		}
	}
	return err
}

// guessEncoding returns the likely encoding of non-ASCII lines. It returns "" if they match no
// supported encoding, or if only some of them are UTF-8.
func guessEncoding(lines []byte) string {
	if len(lines) == 0 {
		return ""
	}
	if utf8.Valid(lines) {
		return dialects.EncodingUTF8
	}
	if looksLikeGBK(lines) {
		return dialects.EncodingGBK
	}
	for line := range bytes.Lines(lines) {
		if utf8.Valid(line) {
			return ""
		}
	}
	if high, unlikely := countNonWestern(lines); 20*unlikely <= high {
		return dialects.EncodingWindows
	}
	return ""
}

// contradicts reports whether non-ASCII lines are clearly not in the given encoding.
func contradicts(lines []byte, encoding string) bool {
	switch encoding {
	case dialects.EncodingWindows:
		high, unlikely := countNonWestern(lines)
		return utf8.Valid(lines) || unlikely >= 4 && 2*unlikely >= high || looksLikeGBK(lines)
	case dialects.EncodingGBK:
		p := countGBK(lines)
		// Valid UTF-8 alone does not rule out GBK, because a short GBK text can happen to be valid
		// UTF-8.
		if utf8.Valid(lines) {
			return p.all >= 8 || p.broken > 0 || p.inWords > 0
		}
		return p.all >= 4 && (2*p.japanese > p.all || 3*p.foreign > p.all) || p.isKorean() ||
			guessEncoding(lines) == dialects.EncodingWindows
	}
	return false
}

// countNonWestern returns the number of non-ASCII bytes in text, and how many of them are
// implausible at their position in Western European text.
func countNonWestern(text []byte) (high, unlikely int) {
	for start := 0; start < len(text); start++ {
		end := start
		for end < len(text) && text[end] >= utf8.RuneSelf {
			end++
		}
		before, after := byte(' '), byte(' ')
		if start > 0 {
			before = text[start-1]
		}
		if end < len(text) {
			after = text[end]
		}
		high += end - start
		if end > start && !isWestern(before, text[start:end], after) {
			unlikely += end - start
		}
		start = end
	}
	return high, unlikely
}

// isWestern reports whether a run of non-ASCII bytes is plausible as windows-1252 text, given the
// ASCII characters that precede and follow it.
func isWestern(before byte, run []byte, after byte) bool {
	const (
		letters = "\x8a\x8c\x8e\x9a\x9c\x9e\x9f" // the windows-1252 letters whose bytes are below 0xC0
		// Symbols that can precede a word: „ … ‘ “ • – — no-break space ¡ « ° ´ µ · ¿
		opening = "\x84\x85\x91\x93\x95\x96\x97\xa0\xa1\xab\xb0\xb4\xb5\xb7\xbf"
		// Other symbols: € ’ ” ™ ¢ £ ¥ § © ª soft hyphen ® ± ² ³ º » ¼ ½ ¾
		others = "\x80\x92\x94\x99\xa2\xa3\xa5\xa7\xa9\xaa\xad\xae\xb1\xb2\xb3\xba\xbb\xbc\xbd\xbe"
	)
	in := func(set string, b byte) bool { return strings.IndexByte(set, b) >= 0 }
	var last byte
	var accents int
	for _, last = range run {
		if last >= 0xc0 || in(letters, last) {
			accents++
		} else if !in(opening+others, last) {
			return false
		}
	}
	switch inWord := isLetter(before) || isLetter(after); {
	case len(run) > 3, len(run) > 1 && accents > 0 && !inWord:
		return false
	// A symbol and the byte after it could also be a single two-byte character in Big5 or Shift
	// JIS, if that byte is '@' or higher.
	case in(others, last) && after >= '@':
		// Accept the symbol only if it is an apostrophe (0x92) that follows a letter.
		return last == 0x92 && (isLetter(before) || accents > 0)
	case len(run) == 1 && accents == 1 && after >= '@' && !isLetter(after):
		return after == '_' || after == '|' || after == '@'
	}
	return true
}

func isLetter(b byte) bool { return b|0x20 >= 'a' && b|0x20 <= 'z' }

// gbkStats counts the kinds of characters that a text contains when it is read as GBK.
type gbkStats struct {
	all, broken int
	common      int // characters in GB 2312
	// `late` counts the frequent Chinese characters whose first byte is above 0xC8. Korean
	// syllables do not use that range.
	late int
	// `neighbours` counts the characters that seem to be part of a word. Such a character follows
	// another multibyte character, or is a common one-character word.
	neighbours int
	inWords    int // multibyte characters between two Latin letters
	japanese   int // characters with a Shift JIS lead byte, which is rare in GBK
	foreign    int // kana, Greek, Cyrillic and unused codes, which suggest Big5 or EUC-JP
	hangul     map[[2]byte]bool
}

// countGBK computes the gbkStats of the complete lines in text.
func countGBK(text []byte) gbkStats {
	// These are the GBK bytes of common one-character words: 是否男女有无 (yes, no, male, female,
	// present, absent).
	const words = "\xca\xc7\xb7\xf1\xc4\xd0\xc5\xae\xd3\xd0\xce\xde"
	count := func(n *int, yes bool) {
		if yes {
			*n++
		}
	}
	p := gbkStats{hangul: map[[2]byte]bool{}}
	text = text[:bytes.LastIndexAny(text, "\r\n")+1]
	for i, end := 0, -1; i < len(text); i++ {
		first := text[i]
		if first < utf8.RuneSelf {
			continue
		}
		second := text[i+1] // This index is in range, because the text ends with a line ending.
		if second < '0' || first == 0x80 {
			// The byte does not start a valid character. Count it as an error, unless it is 0x80,
			// which is the euro sign in the Windows variant of GBK.
			count(&p.broken, first != 0x80)
			continue
		}
		if IsDigit(second) && len(text) > i+4 && text[i+2] > 0x80 && IsDigit(text[i+3]) {
			i, end = i+3, i+4 // Skip a four-byte GB 18030 character.
			continue
		}
		p.all++
		count(&p.common, first >= 0xa1 && first <= 0xf7 && second >= 0xa1)
		count(&p.late, first > 0xc8 && first <= 0xd7)
		count(&p.neighbours, end == i || strings.Index(words, string(text[i:i+2]))%2 == 0)
		count(&p.inWords, i > 0 && end != i && isLetter(text[i-1]) && isLetter(text[i+2]))
		count(&p.japanese, first < 0xa0)
		count(&p.foreign, first >= 0xa4 && first <= 0xaf)
		if first >= 0xb0 && first <= 0xc8 && second >= 0xa1 {
			p.hangul[[2]byte{first, second}] = true
		}
		i, end = i+1, i+2
	}
	return p
}

// isKorean reports whether the text looks like Korean in the EUC-KR encoding. Such a text has many
// distinct characters in the byte range of Korean syllables. It has none of the frequent Chinese
// characters that lie above that range.
func (p gbkStats) isKorean() bool { return len(p.hangul) >= 12 && p.late == 0 }

// looksLikeGBK reports whether text appears to be Chinese in the GBK encoding. The text must not be
// valid UTF-8. When it is read as GBK, nearly all of its non-ASCII characters must be common
// Chinese characters, and some must form words.
//
// European encodings fail this test because their bytes do not form valid two-byte characters.
// Big5, Japanese and Korean encodings fail it because they use different byte ranges.
func looksLikeGBK(text []byte) bool {
	// Valid UTF-8 is not treated as GBK. The last line is not checked, because it may be cut off in
	// the middle of a character.
	if utf8.Valid(text[:bytes.LastIndexAny(text, "\r\n")+1]) {
		return false
	}
	p := countGBK(text)
	return p.broken == 0 && p.all >= 4 && 10*p.common >= 9*p.all && 20*p.late >= p.all &&
		5*p.neighbours >= p.all && 5*p.foreign <= p.all
}
