package tokens

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/rivo/uniseg"
)

// charsmap is SentencePiece's precompiled normaliser. A double-array trie maps character sequences
// to their zero-terminated replacements.
type charsmap struct{ trie, replacements []byte }

func readCharsmap(b []byte) (charsmap, error) {
	if len(b) == 0 {
		return charsmap{}, nil
	}
	if len(b) < 4 || uint64(binary.LittleEndian.Uint32(b)) > uint64(len(b)-4) {
		return charsmap{}, errors.New("the normaliser's character map is truncated")
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	return charsmap{b[4:end], b[end:]}, nil
}

// normalise applies the character map to text. It follows Hugging Face's tokenizers library rather
// than SentencePiece. If a grapheme is shorter than six bytes and starts with an entry of the map,
// the shortest such entry's replacement is used for the whole grapheme. Other graphemes are mapped
// character by character.
func (m charsmap) normalise(text string) string {
	var b strings.Builder
	for state := -1; text != ""; {
		var grapheme string
		grapheme, text, _, state = uniseg.FirstGraphemeClusterInString(text, state)
		if len(grapheme) < 6 && m.replace(&b, grapheme) {
			continue
		}
		for _, r := range grapheme {
			if !m.replace(&b, string(r)) {
				b.WriteRune(r)
			}
		}
	}
	return b.String()
}

// replace writes the replacement for the shortest prefix of text that is in the map. It reports
// whether it found one.
func (m charsmap) replace(b *strings.Builder, text string) bool {
	offset := func(unit uint32) uint32 { return unit >> 10 << (unit & (1 << 9) >> 6) }
	at := offset(m.unit(0))
	for _, c := range []byte(text) {
		at ^= uint32(c)
		unit := m.unit(at)
		if c == 0 || unit&(1<<31|0xff) != uint32(c) {
			return false
		}
		at ^= offset(unit)
		if unit>>8&1 == 1 {
			from := min(m.unit(at)&(1<<31-1), uint32(len(m.replacements)))
			rest := m.replacements[from:]
			replacement, _, _ := bytes.Cut(rest[:min(len(rest), maxReplacement)], []byte{0})
			b.Write(replacement)
			return true
		}
	}
	return false
}

// maxReplacement limits the length of a replacement, so that a corrupt map cannot inflate a text.
// The longest replacement in NFKC is 33 bytes.
const maxReplacement = 64

// unit returns element i of the trie, or 0 if i is out of range.
func (m charsmap) unit(i uint32) uint32 {
	if i >= uint32(len(m.trie)/4) {
		return 0
	}
	return binary.LittleEndian.Uint32(m.trie[4*i:])
}
