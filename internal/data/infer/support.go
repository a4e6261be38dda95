package infer

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// supportPlan names the columns whose values are counted, and those that say who has them.
type supportPlan struct {
	owner, group string // either may be empty
	sessions     bool   // whether the groups are the sessions of an event log
	columns      []string
	firstRow     int // the rows before it are counted only from their recorded values
}

func (d *drafter) planSupport(owner *profile, columns []*profile) *supportPlan {
	plan := &supportPlan{}
	if session := d.eventColumn(sessionRole); session != nil {
		plan.group = session.name
		plan.sessions = true
	} else if group := d.groupColumn(); group != nil {
		plan.group = group.name
	}
	if owner != nil && owner.values > owner.nullWords {
		plan.owner = owner.name
	}
	for _, p := range columns {
		plan.columns = append(plan.columns, p.name)
	}
	return plan
}

// supportCounter counts the support of each value in some columns of a file. It takes a row's
// values from profile.cell.
type supportCounter struct {
	plan         *supportPlan
	owner, group *profile // either may be nil
	columns      []countedColumn
	values       map[string]map[string]support // by column name
	seed         maphash.Seed
	signIns      signIns
}

// countedColumn is a column that a supportCounter is still counting.
type countedColumn struct {
	*profile
	support map[string]support
}

// newSupportCounter returns nil if the plan is nil.
func newSupportCounter(plan *supportPlan) *supportCounter {
	if plan == nil {
		return nil
	}
	c := &supportCounter{plan: plan, values: map[string]map[string]support{},
		seed: maphash.MakeSeed()}
	if plan.sessions {
		c.signIns = signIns{}
	}
	for _, name := range plan.columns {
		c.values[name] = map[string]support{}
	}
	return c
}

// watch makes the counter read a column if the plan names it. c may be nil.
func (c *supportCounter) watch(p *profile) {
	if c == nil || p.name == "" {
		return
	}
	if p.name == c.plan.owner {
		c.owner = p
	}
	if p.name == c.plan.group {
		c.group = p
	}
	if values := c.values[p.name]; values != nil {
		c.columns = append(c.columns, countedColumn{p, values})
	}
}

// watched yields each column that the counter reads once, even if it has several roles.
func (c *supportCounter) watched(yield func(*profile) bool) {
	if c.owner != nil && !yield(c.owner) {
		return
	}
	if c.group != nil && c.group != c.owner && !yield(c.group) {
		return
	}
	for _, column := range c.columns {
		if column.profile != c.owner && column.profile != c.group && !yield(column.profile) {
			return
		}
	}
}

// countSupport counts the values of the given columns in the recorded rows.
func (d *drafter) countSupport(owner *profile, columns []*profile) *supportCounter {
	c := newSupportCounter(d.planSupport(owner, columns))
	c.addRecorded(d)
	return c
}

// countAllSupport is like countSupport, but includes the rows after the recorded ones. The pass
// over a text file has counted those, unless its first rows suggested another plan. Otherwise the
// file is read again, but only if a value is rare in the recorded rows.
func (c *collection) countAllSupport(
	all *drafter, owner *profile, columns []*profile,
) (*supportCounter, error) {
	if c.onlyHead { // later rows may turn ids into categories
		columns = slices.DeleteFunc(slices.Clone(all.columns), func(p *profile) bool {
			return !slices.Contains(columns, p) && (!p.column.Hashed || p.unique || p.personal != "")
		})
	}
	c.plan = all.planSupport(owner, columns)
	counter := all.unrecorded
	if all.logged == all.rows || !counter.covers(c.plan) {
		counter = all.countSupport(owner, columns)
		if all.logged == all.rows || c.files[0].piped || len(counter.columns) == 0 {
			return counter, nil
		}
		var err error
		if counter, err = c.countUnrecorded(); err != nil {
			return nil, err
		}
	}
	maps.DeleteFunc(counter.values, func(name string, _ map[string]support) bool {
		return !slices.Contains(c.plan.columns, name)
	})
	counter.addRecorded(all)
	return counter, nil
}

// countUnrecorded reads a single file again, to follow c.plan in the rows after the recorded ones.
func (c *collection) countUnrecorded() (*supportCounter, error) {
	again := *c.files[0]
	c.plan.firstRow = again.logged
	unlogged := *c
	unlogged.logLimit = 1
	err := unlogged.profileFile(&again)
	return again.unrecorded, err
}

// covers reports whether the counter has counted what a plan needs. c may be nil.
func (c *supportCounter) covers(plan *supportPlan) bool {
	return c != nil && c.plan.owner == plan.owner && c.plan.group == plan.group &&
		c.plan.sessions == plan.sessions &&
		!slices.ContainsFunc(plan.columns, func(name string) bool { return c.values[name] == nil })
}

// addRecorded counts the recorded rows. It leaves in c.columns only those with a rare value.
func (c *supportCounter) addRecorded(d *drafter) {
	const firstBatch = 1024
	c.columns = nil
	for _, p := range d.columns {
		c.watch(p)
	}
	readers := map[*profile]func() string{}
	for p := range c.watched {
		readers[p] = p.recorded.reader()
	}
	for row := 0; row < d.logged && len(c.columns) > 0; {
		var next []func()
		for p := range c.watched {
			read := readers[p]
			next = append(next, func() { p.cell = read() })
		}
		for end := min(d.logged, max(firstBatch, 2*row)); row < end; row++ {
			for _, setCell := range next {
				setCell()
			}
			c.add(row)
		}
		c.columns = slices.DeleteFunc(c.columns, c.hasNoRareValue)
	}
}

func (c *supportCounter) hasNoRareValue(column countedColumn) bool {
	for word := range column.items() {
		if !c.isEnough(column.support[countedAs(word)]) {
			return false
		}
	}
	return column.items() != nil
}

// isEnough reports whether a value has the support that a draft needs, whatever later rows hold.
func (c *supportCounter) isEnough(s support) bool {
	if c.signIns != nil && c.plan.owner != "" { // its guests may still sign in
		return len(s.owners) >= MinDraftOwners
	}
	return s.count() >= MinDraftOwners
}

// finishRow follows a row that is being read, and counts it if `counts` is true. c may be nil.
func (c *supportCounter) finishRow(row int, counts bool) {
	if c == nil {
		return
	}
	if counts && row >= c.plan.firstRow {
		c.add(row)
		c.forgetUncounted()
	}
	for p := range c.watched {
		p.cell = ""
	}
}

// forgetUncounted bounds the counter's memory by that of the profiles that are being read. A schema
// lists no value that its profile has dropped, and a lost count can only withhold a value.
func (c *supportCounter) forgetUncounted() {
	c.columns = slices.DeleteFunc(c.columns,
		func(column countedColumn) bool { return column.counter == nil && column.manyItems == nil })
	for _, column := range c.columns {
		if items := column.manyItems; items != nil && len(column.support) > 2*len(items.rows) {
			maps.DeleteFunc(column.support, func(item string, _ support) bool {
				return items.rows[item] == 0 && items.rows[item+".0"] == 0
			})
		}
	}
}

func (c *supportCounter) add(row int) {
	var from origin
	known := false
	if c.signIns != nil {
		from, known = c.origin(row), true
		c.signIns.add(from)
	}
	for _, column := range c.columns {
		value := countedAs(column.cell)
		s := column.support[value]
		if c.isEnough(s) {
			continue
		}
		if !known {
			from, known = c.origin(row), true
		}
		s.add(from)
		column.support[strings.Clone(value)] = s
	}
}

func (c *supportCounter) origin(row int) origin {
	hash := func(p *profile) uint64 {
		if p == nil || schemas.IsBlank(p.cell) {
			return 0
		}
		return maphash.Comparable(c.seed,
			[2]string{p.name, strings.ToLower(schemas.WithoutFraction(p.cell))})
	}
	return origin{hash(c.owner), hash(c.group)}.orRow(row, c.plan.owner != "" || c.signIns != nil)
}

// count returns a value's support, which is exact only below MinDraftOwners.
func (c *supportCounter) count(p *profile, value string) int {
	n := c.signIns.count(c.values[p.name][countedAs(value)])
	// Unless it is an id, an unlisted 1.000 is read as 1.
	padded := countedAs(value) + ".000"
	more := c.signIns.count(c.values[p.name][padded])
	if more > n && p.column.Kind != schemas.ID && !slices.Contains(p.column.Categories, padded) {
		return more
	}
	return n
}

// countedAs returns the spelling under which a value is counted: 77 for 77.0. A schema may list
// both 1 and 1.000, so neither supports the other.
func countedAs(value string) string {
	if schemas.AmbiguousID(value) {
		return value
	}
	return schemas.WithoutFraction(value)
}

// unit names what the counter counts.
func (c *supportCounter) unit() string {
	switch {
	case c.signIns != nil:
		return "visitors"
	case c.plan.owner != "":
		return "customers"
	case c.plan.group != "":
		return "groups"
	}
	return "rows"
}
