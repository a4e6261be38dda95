// Package plaintext keeps users' texts from changing how a page reads.
package plaintext

import (
	"bytes"
	"fmt"
	"regexp"
)

// bidi matches Unicode's Bidi_Control characters.
var bidi = regexp.MustCompile(`[\x{61C}\x{200E}\x{200F}\x{202A}-\x{202E}\x{2066}-\x{2069}]`)

// ShowBidi spells out the characters that change the direction of the text after them.
func ShowBidi(page []byte) []byte {
	return bidi.ReplaceAllFunc(page, func(b []byte) []byte {
		return fmt.Appendf(nil, "[%U]", bytes.Runes(b)[0])
	})
}
