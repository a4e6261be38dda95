package table

import (
	"context"
	"encoding/json"
	"errors"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// errAllUsed ends a search for unused words early.
var errAllUsed = errors.New("all words are in use")

// PruneVocabulary blanks those words of a growing schema that came with rows, and that no row of
// the change has any more: one may be a person's name. No number gets another meaning, so no row
// changes, and an older schema that a repair finds still reads the rows rightly. All words stay
// while a block cannot be read. A table without Grow keeps its lists, because they decide which
// files and jobs it takes.
func (tx *Tx) PruneVocabulary(ctx context.Context) error {
	var d Declared
	if b, _ := tx.Value(declaredName); !tx.Schema().Grow || json.Unmarshal(b, &d) != nil ||
		d.Schema == nil {
		return nil
	}
	words := forget.WordsBeyond(tx.Schema(), d.wordsOf(tx.Schema()))
	if words.AllUsed() {
		return nil
	}
	pass := tx.NewPass(ctx)
	err := pass.EachBlock(tx.Blocks(), func(_ *engine.Block, rows *engine.Rows) error {
		for i := range rows.Len() {
			words.Note(rows.Row(i))
		}
		if words.AllUsed() {
			return errAllUsed
		}
		return nil
	})
	if errors.Is(err, errAllUsed) || pass.unread != nil {
		return nil
	} else if err != nil {
		return err
	}
	tx.SetSchema(words.Blanked())
	return nil
}

// pruneVocabularyIfRoom is PruneVocabulary for a transaction that must make room on a full disk.
// The words then wait for the next one.
func (tx *Tx) pruneVocabularyIfRoom(ctx context.Context) error {
	if tx.table.CheckSpace(engine.FlushBytes) != nil {
		return nil
	}
	return tx.PruneVocabulary(ctx)
}
