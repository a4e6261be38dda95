package store

import (
	"context"
	"errors"
	"slices"
)

// Repair says what a repair did to a table, or would do.
type Repair struct {
	Table string `json:"table"`
	Rows  int    `json:"rows"` // that stay
	Lost  []Loss `json:"lost,omitempty"`
	// the parts besides rows that were damaged, and are written anew
	Mended   []string `json:"mended,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Failed   string   `json:"failed,omitempty"` // why the table is as before, and what to do
	// damage elsewhere that no repair mends and that keeps the table from taking rows, and its cure
	Blocked string `json:"blocked,omitempty"`
}

// Loss is the rows that damage has taken from an import.
type Loss struct {
	Table  string `json:"table"`
	Import string `json:"import"` // its id
	File   string `json:"file"`
	Rows   int    `json:"rows"`
}

// Sound reports whether the table needed no repair.
func (r *Repair) Sound() bool { return len(r.Lost)+len(r.Mended) == 0 && r.Failed == "" }

// lose adds rows to the loss of an import.
func (r *Repair) lose(of *record, rows int) {
	id := of.public().ID
	i := slices.IndexFunc(r.Lost, func(l Loss) bool { return l.Import == id })
	if i < 0 {
		i, r.Lost = len(r.Lost), append(r.Lost, Loss{Table: r.Table, Import: id, File: of.File})
	}
	r.Lost[i].Rows += rows
}

// repair drops damaged blocks and mends the values, in a store whose file is sound otherwise.
func (s *Store) repair(ctx context.Context, r *Repair, dryRun bool) error {
	c, err := s.edit(ctx)
	if err != nil {
		return err
	}
	defer c.abort()
	c.urgent = true
	damaged, err := c.base.damagedBlocks(ctx)
	if err != nil {
		return err
	}
	for _, b := range damaged {
		own := c.ownImport(b.owner)
		own.Lost += b.rows()
		r.lose(own, b.rows())
		c.drop(b.place)
		r.Rows -= b.rows()
	}
	r.Rows += int(c.base.rows())
	if err := c.mendValues(ctx, r); err != nil || dryRun {
		return err
	}
	if len(c.written)+len(c.values) > 0 {
		c.repairs, c.endsJournal = true, true
		err = c.commit()
	} else {
		err = c.endJournal() // its pages may be damaged
	}
	c.abort()
	if err != nil {
		return err
	}
	return s.recheckAnswers(ctx)
}

// mendValues writes the damaged values anew. Those of the indexes follow from the rows and the
// other pages, unless only a bit has flipped.
func (c *change) mendValues(ctx context.Context, r *Repair) error {
	for _, v := range c.base.state.values {
		_, err := v.read(nil, c.readBlob)
		if !errors.Is(err, errDamaged) || c.s.broken.Load() {
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			continue
		}
		if err := c.mendValue(v); err != nil {
			return err
		}
		r.mend(describeValue(v.name))
	}
	if err := c.mendKeys(ctx, r); err != nil {
		return err
	}
	return c.mendTokens(r)
}

func (r *Repair) mend(part string) {
	if !slices.Contains(r.Mended, part) {
		r.Mended = append(r.Mended, part)
	}
}
