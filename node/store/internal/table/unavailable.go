package table

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/usererr"
)

// unavailableName is the name of the value that holds the table's unavailable.List.
const unavailableName = "unavailable"

// decodedList is the list that is stored in the value with the given id.
type decodedList struct {
	id   uint64
	list unavailable.List
}

// Unavailable returns the list of unavailable items. It reads the disk only after a change.
func (t *Table) Unavailable() (*unavailable.List, error) {
	if d := t.unavailable.Load(); d != nil && d.id == t.State().ValueID(unavailableName) {
		return &d.list, nil
	}
	sn := t.Pin()
	defer sn.Close()
	d := &decodedList{sn.State().ValueID(unavailableName), unavailable.List{Items: []string{}}}
	encoded, err := sn.Value(unavailableName)
	if err == nil && encoded != nil {
		err = json.Unmarshal(encoded, &d.list)
	}
	if err != nil {
		return nil, fmt.Errorf("read the unavailable items: %w", err)
	}
	t.unavailable.Store(d)
	return &d.list, nil
}

// ChangeUnavailable edits the list of unavailable items, and returns the new list.
func (t *Table) ChangeUnavailable(
	ctx context.Context, c unavailable.Change,
) (*unavailable.List, error) {
	if s := t.Schema(); s == nil || s.LabelColumn().Kind != schemas.ID {
		return nil, usererr.WithKind(errors.New("the table has no items to recommend, because its "+
			"label is not of kind id"), unavailable.ErrInvalid)
	}
	if c.Set == nil && len(c.Add)+len(c.Remove) == 0 {
		return t.Unavailable()
	}
	tx, err := t.Edit(ctx)
	if err != nil {
		return nil, err
	}
	defer tx.Abort()
	old, err := t.Unavailable()
	damaged := err != nil
	if damaged && c.Set == nil {
		return nil, err
	} else if damaged {
		old = &unavailable.List{}
	}
	next, err := c.Apply(old.Items)
	if err != nil || !damaged && slices.Equal(next.Items, old.Items) {
		return next, err
	}
	if err := tx.PutJSON(unavailableName, next); err != nil {
		return nil, err
	}
	return next, tx.Commit()
}
