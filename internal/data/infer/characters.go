package infer

import (
	"unicode"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/readers/parse"
)

// characters describes the characters of one value; see the fields of profile.
type characters struct {
	runes, blanks, unspaced int
	hasDigit                bool
}

func charactersOf(text string) (c characters) {
	for _, r := range text {
		c.runes++
		c.hasDigit = c.hasDigit || unicode.IsDigit(r)
		if r == ' ' {
			c.blanks++
		} else if coltype.Unspaced(r) {
			c.unspaced++
		}
	}
	return c
}

// plainCharacters is like charactersOf for a text that needs no normalisation: printable ASCII with
// single spaces between words. It returns false for any other text.
func plainCharacters(text string) (c characters, ok bool) {
	for i := range len(text) {
		switch b := text[i]; {
		case parse.IsDigit(b):
			c.hasDigit = true
		case b > ' ' && b <= '~':
		case b == ' ' && i > 0 && i < len(text)-1 && text[i-1] != ' ':
			c.blanks++
		default:
			return c, false
		}
	}
	c.runes = len(text)
	return c, true
}

// countCharacters updates the character statistics with a value.
func (p *profile) countCharacters(text string, c characters) {
	p.runes += c.runes
	p.blanks += c.blanks
	p.unspaced += c.unspaced
	if c.hasDigit {
		p.digits++
	}
	if len(text) > maxCategoryBytes {
		p.long = true
		p.longValues++
	}
	if text == p.previous {
		p.runs++
	}
	p.previous = text
}
