package store

import (
	"context"
	"encoding/json"
	"errors"

	"choir.example/node/store/internal/forget"
)

// errAllUsed ends a search for unused words early.
var errAllUsed = errors.New("all words are in use")

// forgetWords blanks those words of a growing schema that came with rows, and that no row of the
// change has any more: one may be a person's name. No number gets another meaning, so no row
// changes, and an older schema that a repair finds still reads the rows rightly. All words stay
// while a block cannot be read. A table without Grow keeps its lists, because they decide which
// files and jobs it takes.
func (c *change) forgetWords(ctx context.Context) error {
	var d declared
	if b, _ := c.value(declaredName); !c.schema.Grow || json.Unmarshal(b, &d) != nil ||
		d.Schema == nil {
		return nil
	}
	words := forget.WordsBeyond(c.schema, d.wordsOf(c.schema))
	if words.AllUsed() {
		return nil
	}
	v := &sieve{change: c, ctx: ctx}
	err := v.each(c.blocks(), func(_ *block, rows *Batch) error {
		for i := range rows.Len() {
			words.Note(rows.Row(i))
		}
		return onlyIf(words.AllUsed(), errAllUsed)
	})
	if errors.Is(err, errAllUsed) || v.unread != nil {
		return nil
	} else if err != nil {
		return err
	}
	c.setSchema(words.Blanked())
	return nil
}

// forgetWordsIfRoom is forgetWords for a change that must make room on a full disk. The words then
// wait for the next one.
func (c *change) forgetWordsIfRoom(ctx context.Context) error {
	if c.s.checkSpace(flushBytes) != nil {
		return nil
	}
	return c.forgetWords(ctx)
}
