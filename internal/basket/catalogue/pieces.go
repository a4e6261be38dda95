package catalogue

import (
	"iter"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/basket/dictionary"
	"choir.example/internal/data/schemas"
)

// maxWords is the number of a title's first words that are indexed.
const maxWords = 32

// word is the hash of a word.
type word uint32

// pieces numbers the distinct pieces of titles, so that a recurring word is stored and hashed once.
type pieces struct {
	texts  *dictionary.Dictionary
	hashes []word   // the words of all pieces, one after another
	ends   []uint32 // for each piece, the end of its words
}

func newPieces() pieces { return pieces{texts: dictionary.New(), ends: []uint32{0}} }

// cut yields the pieces of a title. A piece ends after a space or a Chinese character. No word
// continues there, so the words of the pieces are those of the title.
func cut(title string) iter.Seq[string] {
	return func(yield func(string) bool) {
		from := 0
		for at, r := range title {
			if r != ' ' && !unicode.Is(unicode.Han, r) {
				continue
			}
			end := at + utf8.RuneLen(r)
			if !yield(title[from:end]) {
				return
			}
			from = end
		}
		if from < len(title) {
			yield(title[from:])
		}
	}
}

// add returns the number of a piece, and assigns one if the piece is new.
func (p *pieces) add(text string) int32 {
	number := p.texts.Add(text)
	if int(number) == len(p.ends) {
		p.hashes = appendWords(p.hashes, text)
		p.ends = append(p.ends, uint32(len(p.hashes)))
	}
	return number
}

// appendWords splits a text like a search term, and appends its first maxWords words.
func appendWords(to []word, text string) []word {
	var ids [maxWords]float32
	tokeniser := schemas.Tokeniser{Buckets: schemas.MaxID, Words: 1}
	n := tokeniser.IDs(schemas.Narrow(schemas.Composed(text)), ids[:])
	for _, id := range ids[:n] {
		to = append(to, word(id))
	}
	return to
}

// words returns the words of a piece, without copying them.
func (p *pieces) words(number int32) []word { return p.hashes[p.ends[number-1]:p.ends[number]] }

func (p *pieces) bytes() int64 { return p.texts.Bytes() + 4*int64(cap(p.hashes)+cap(p.ends)) }
