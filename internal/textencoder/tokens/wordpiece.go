package tokens

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// appendWordPieces tokenises the words of a text with WordPiece. It stops once ids is longer than
// maxTokens.
func (t *Tokeniser) appendWordPieces(ids []int32, text string, maxTokens int) []int32 {
	for word := range words(text) {
		if len(ids) > maxTokens {
			break
		}
		ids = t.appendWord(ids, word)
	}
	return ids
}

// appendWord tokenises a word by greedy longest match (Wu et al. 2016). If no piece matches at some
// position, the whole word becomes the Unknown token.
func (t *Tokeniser) appendWord(ids []int32, word string) []int32 {
	if utf8.RuneCountInString(word) > t.Longest {
		return append(ids, t.Unknown)
	}
	start, prefix := len(ids), ""
	for word != "" {
		piece, length := 0, 0
		for i, n := range t.vocabulary.prefixes(prefix + word) {
			piece, length = i, n-len(prefix)
		}
		if length <= 0 {
			return append(ids[:start], t.Unknown)
		}
		ids, word, prefix = append(ids, t.vocabulary.id(piece)), word[length:], t.Prefix
	}
	return ids
}

// normaliseAsBert applies BERT's normaliser to text.
func (t *Tokeniser) normaliseAsBert(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case t.Clean && isControl(r):
		case t.Clean && unicode.IsSpace(r):
			b.WriteByte(' ')
		case t.Chinese && isChinese(r):
			b.WriteString(" " + string(r) + " ")
		default:
			b.WriteRune(r)
		}
	}
	text = b.String()
	if t.Strip {
		text = strings.Map(withoutAccent, norm.NFD.String(text))
	}
	if t.Lower {
		text = lower(text)
	}
	return text
}

// lower lower-cases each character independently, as the Rust tokenizers library does.
func lower(text string) string { return strings.ToLower(strings.ReplaceAll(text, "İ", "i\u0307")) }

func withoutAccent(r rune) rune {
	accent := unicode.Is(unicode.Mn, r) && !addedAfterUnicode8(r) &&
		!unicode.Is(unicode8Punctuation, r)
	if accent || unicode.Is(unicode8Accents, r) {
		return -1
	}
	return r
}

// words yields the words of a text. Each punctuation mark is a word of its own.
func words(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for field := range strings.FieldsSeq(text) {
			for field != "" {
				n := strings.IndexFunc(field, isPunctuation)
				if n < 0 {
					n = len(field)
				} else if n == 0 {
					_, n = utf8.DecodeRuneInString(field)
				}
				if !yield(field[:n]) {
					return
				}
				field = field[n:]
			}
		}
	}
}

func isControl(r rune) bool {
	if r == '\t' || r == '\n' || r == '\r' {
		return false
	}
	return r == utf8.RuneError || unicode.In(r, unicode.Cc, unicode.Cf, unicode.Co) &&
		!addedAfterUnicode8(r)
}

func isPunctuation(r rune) bool {
	if r < utf8.RuneSelf {
		return unicode.IsPunct(r) || unicode.IsSymbol(r)
	}
	return unicode.IsPunct(r) && !addedAfterUnicode8(r) || unicode.Is(unicode8Punctuation, r)
}

func isChinese(r rune) bool {
	return r >= 0x3400 && (r <= 0x4DBF || r >= 0x4E00 && r <= 0x9FFF || r >= 0xF900 && r <= 0xFAFF ||
		r >= 0x20000 && r <= 0x2A6DF || r >= 0x2A700 && r <= 0x2B81F ||
		r >= 0x2B920 && r <= 0x2CEAF || r >= 0x2F800 && r <= 0x2FA1F)
}
