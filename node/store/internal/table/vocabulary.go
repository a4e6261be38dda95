package table

import (
	"context"
	"encoding/json"
	"errors"

	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
)

// errAllUsed stops the search for unused vocabulary entries early.
var errAllUsed = errors.New("all vocabulary entries are in use")

// PruneVocabulary replaces the vocabulary entries that no stored row uses with placeholders,
// because an entry may be a person's name. It replaces only entries that imported rows added, and
// not those that a user set in the schema.
//
// The remaining categories keep their numbers, so no row needs to change. For the same reason, an
// older schema that a repair recovers still reads the rows correctly.
//
// Nothing is pruned if a block is unreadable. A table whose schema does not set Grow is never
// pruned, because its vocabulary determines which files and jobs it accepts.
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

// pruneVocabularyIfRoom calls PruneVocabulary only if there is enough disk space. It is for
// transactions that must be able to free space on a full disk. If it skips the pruning, a later
// transaction prunes the vocabulary instead.
func (tx *Tx) pruneVocabularyIfRoom(ctx context.Context) error {
	if tx.table.CheckSpace(engine.FlushBytes) != nil {
		return nil
	}
	return tx.PruneVocabulary(ctx)
}
