package infer

import (
	"hash/maphash"
	"strings"

	"choir.example/internal/data/schemas"
)

// supportCounter counts the support of each value in some columns of a file.
type supportCounter struct {
	owner, group *profile // either may be nil
	values       map[*profile]map[string]support
	seed         maphash.Seed
	signIns      signIns
}

// countSupport counts the values of the given columns in the recorded rows.
func (d *drafter) countSupport(owner *profile, columns []*profile) *supportCounter {
	c := &supportCounter{group: d.groupColumn(), values: map[*profile]map[string]support{},
		seed: maphash.MakeSeed()}
	if session := d.eventColumn(sessionRole); session != nil {
		c.group, c.signIns = session, signIns{}
	}
	if owner != nil && owner.values > owner.nullWords {
		c.owner = owner
	}
	for _, p := range columns {
		c.values[p] = map[string]support{}
	}
	readers := map[*profile]func() string{}
	for _, p := range append([]*profile{c.owner, c.group}, columns...) {
		if p != nil {
			readers[p] = p.recorded.reader()
		}
	}
	for row := 0; row < d.logged && columns != nil; row++ {
		for p, next := range readers {
			p.cell = next()
		}
		c.add(row, func(p *profile) string { return p.cell })
	}
	return c
}

// addUnrecorded reads a large file again, to count the rows after the recorded ones.
func (c *supportCounter) addUnrecorded(files *collection, e *nodeFile) error {
	if err := e.rewind(); err != nil {
		return err
	}
	d := &drafter{name: e.name, how: e.how, byName: map[string]int{},
		inherits: inheritance{group: e.inherits.group, columns: e.inherits.columns}}
	cells := map[string]string{}
	d.afterRow = func() {
		for _, p := range d.columns {
			cells[p.name], p.cell = p.cell, ""
		}
		if d.rows >= e.logged {
			c.add(d.rows, func(p *profile) string { return cells[p.name] })
		}
	}
	return d.read(files.format, e.file)
}

func (c *supportCounter) add(row int, cell func(*profile) string) {
	hash := func(p *profile) uint64 {
		if p == nil || schemas.IsBlank(cell(p)) {
			return 0
		}
		return maphash.Comparable(c.seed,
			[2]string{p.name, strings.ToLower(schemas.WithoutPoint(cell(p)))})
	}
	from := origin{hash(c.owner), hash(c.group)}.orRow(row, c.owner != nil || c.signIns != nil)
	c.signIns.add(from)
	for p, values := range c.values {
		value := schemas.WithoutPoint(cell(p))
		if s := values[value]; s.count() < MinDraftOwners ||
			c.signIns != nil && len(s.owners) < MinDraftOwners { // its guests may still sign in
			s.add(from)
			values[strings.Clone(value)] = s
		}
	}
}

// count returns a value's support, which is exact only below MinDraftOwners.
func (c *supportCounter) count(p *profile, value string) int {
	return c.signIns.count(c.values[p][schemas.WithoutPoint(value)])
}

// unit names what the counter counts.
func (c *supportCounter) unit() string {
	switch {
	case c.signIns != nil:
		return "visitors"
	case c.owner != nil:
		return "customers"
	case c.group != nil:
		return "groups"
	}
	return "rows"
}
