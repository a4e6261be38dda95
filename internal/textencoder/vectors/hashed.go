package vectors

import (
	"slices"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
)

// HashedSchema returns a copy of the schema in which text columns use hashed n-grams instead of
// pretrained encoders. The number of n-grams for a column depends on the average length of its
// texts in the given rows, as in schema inference. If `keep` is true, the columns also store the
// original text, so the same rows are valid for both schemas.
func HashedSchema(s *schemas.Schema, rows []schemas.Row, keep bool) *schemas.Schema {
	const perLetter, step = 3, 32
	hashed := *s
	hashed.Columns = slices.Clone(s.Columns)
	for c := range Columns(&hashed) {
		from, to := s.Place(c.Name)
		letters, texts := 0, 0
		for _, row := range rows {
			if text := textvalue.TextOf(row[from:to]); text != "" {
				letters, texts = letters+utf8.RuneCountInString(text), texts+1
			}
		}
		length := (perLetter*letters/max(texts, 1) + step - 1) / step * step
		c.Encoder, c.Digest, c.Dim, c.Keep = "", "", 0, keep
		c.Length, c.Buckets, c.Words, c.Characters = min(max(length, 64), 512), 20_000, 2, 4
	}
	return &hashed
}
