package infer

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// A wrong choice of key column causes harm in later imports. If two different rows have the same
// key, the file is rejected or one row overwrites the other. A key is therefore inferred only if
// the columns' names or structure imply that it is unique. See also salenumber.go.

const (
	// minKeyRows is the minimum number of rows needed to infer a key column. In a shorter file, a
	// column's values may be unique by coincidence.
	minKeyRows = 20
	// minPeopleRows is the minimum number of rows needed to choose a customer id as the key column.
	// In a shorter file, each customer may appear only once by coincidence.
	minPeopleRows = 100
)

var (
	rowNumbers = regexp.MustCompile(
		`(?i)^(row|zeile|index|idx|unnamed|lfd|序号|行号)([^a-z]|$|id|n[our])`)
	// rowCount matches a row number, optionally with a prefix such as "row" or with thousands
	// separators.
	rowCount = regexp.MustCompile(
		`(?i)^(?:row|zeile|line|rec|record|index|idx)?[ _#-]*(\d{1,3}(?:\D\d{3})+|\d+)(?:[.,]0+)?$`)
	orderLineNames = regexp.MustCompile(`(?i)(order|invoice|line).?item`)
	lineNames      = regexp.MustCompile(
		`(?i)(^|[^a-z]|order|invoice)(line|pos|position|行号)([^a-z]|$|id|n[our])`)
)

// setKey gives the schema the first candidate key with which all files can be imported. If there is
// none, the schema gets no key. It returns an error if the files cannot be imported even without a
// key.
func (c *collection) setKey(all *drafter, out *Draft) error {
	if c.choices.Key != nil {
		return c.setChosenKey(out)
	}
	keys := c.keys(all, out.Schema)
	for _, key := range keys {
		with := *out
		with.Schema, with.Ignored = c.keyed(out, key)
		if with.Schema.Validate() == nil && c.identifies(key) && c.checkAll(&with) == nil {
			*out = with
			return nil
		}
	}
	if err := c.checkAll(out); err != nil {
		return err
	}
	c.warnOfRepeatedKey(out, keys)
	return nil
}

// rowsPerStrayRepeat is the number of rows in which one repeated key may be a mistake. More repeats
// are the lines of orders.
const rowsPerStrayRepeat = 100

// warnOfRepeatedKey names the lines that keep the likeliest candidate from being the key, if only a
// few do. The file cannot show whether they are duplicates or the lines of one order.
func (c *collection) warnOfRepeatedKey(out *Draft, keys [][]*sharedColumn) {
	if len(keys) == 0 || c.onlyHead || c.choices.Horizon != "" || c.choices.Group != "" {
		return
	}
	s, _ := c.keyed(out, keys[0])
	if s.Validate() != nil {
		return
	}
	for file, e := range c.files {
		hashes := slices.Collect(c.rowHashes(file, keys[0], maphash.MakeSeed()))
		repeats := len(hashes) - countDistinct(hashes)
		if repeats == 0 || repeats > max(1, len(hashes)/rowsPerStrayRepeat) {
			continue
		}
		_, err := c.readAsImport(e, s, e.how, rejectRepeatedKeys(s))
		if r, ok := errors.AsType[*repeatedKey](err); ok {
			out.Warnings = append(out.Warnings, fmt.Sprintf("%s:%d: %s has the same value as in line "+
				"%d, so it is not the key, and both rows count; if that is a mistake, correct the file "+
				"and draft it again (%s in all)", e.name, r.line, r.columns, r.first,
				format.Count(repeats, "repeat")))
		}
	}
}

// repeatedKey is the error about a row whose key an earlier row of its file has.
type repeatedKey struct {
	columns     string
	line, first int
}

func (r *repeatedKey) Error() string {
	return fmt.Sprintf("the key (%s) has the same value as in line %d, but must be unique; add "+
		"more columns to the schema's key so that the two rows differ", r.columns, r.first)
}

// rejectRepeatedKeys returns a callback for readAsImport.
func rejectRepeatedKeys(s *schemas.Schema) func(line int, key [16]byte) error {
	lines := map[[16]byte]int{}
	return func(line int, key [16]byte) error {
		if first, seen := lines[key]; seen {
			return &repeatedKey{strings.Join(schemas.NewKeys(s).Columns(), " and "), line, first}
		}
		lines[key] = line
		return nil
	}
}

// setChosenKey gives the schema the key that the caller named.
func (c *collection) setChosenKey(out *Draft) error {
	var key []*sharedColumn
	for _, name := range named(c.choices.Key...) {
		key = append(key, c.column(name))
	}
	if key == nil {
		return c.checkAll(out)
	}
	out.Schema, out.Ignored = c.keyed(out, key)
	for i := range out.Schema.Columns {
		// Values that are hashed or truncated for a model cannot identify a row. Such a column is then
		// only a key. So is a serial number, which a model would mistake for a quantity.
		k := &out.Schema.Columns[i]
		if !k.Key || k.Name == out.Schema.Label {
			continue
		}
		p := c.column(k.Name).all
		serial := k.Kind == schemas.Numeric && !k.Quantity && !p.kept && !p.hasFewValues() && p.whole
		if serial || k.Kind == schemas.Text ||
			k.Kind == schemas.ID && !k.Owner && len(k.Categories) == 0 {
			*k = schemas.Column{Name: k.Name, Kind: schemas.Key, Key: true, Inherit: k.Inherit,
				Aliases: k.Aliases}
			out.withdrawLeakWarning(k.Name)
		}
	}
	err := out.Schema.Validate()
	if err == nil {
		err = c.checkAll(out)
	}
	if err != nil {
		return fmt.Errorf("--key: %w", err)
	}
	return nil
}

// markUnlabelled records the rows that an import leaves out because they have no label. They need
// no key.
func (c *collection) markUnlabelled(s *schemas.Schema) {
	label := &s.Columns[schemas.LabelIndex(s)]
	if label.Filled || s.LabelDelay != "" {
		return
	}
	for i, e := range c.files {
		next := c.column(s.Label).in[i].recorded.reader()
		for range e.logged {
			e.unlabelled = append(e.unlabelled, schemas.IsEmptyCell(label, next()))
		}
	}
}

func (e *nodeFile) isLeftOut(row int) bool { return e.unlabelled != nil && e.unlabelled[row] }

// isComplete reports whether the column has a value in every row that is not left out.
func (c *collection) isComplete(s *sharedColumn) bool {
	for i, p := range s.in {
		if p == nil {
			return false
		}
		if e := c.files[i]; p.values-p.nullWords < e.rows {
			for row, text := range e.cells(p) {
				if text == "" && !e.isLeftOut(row) {
					return false
				}
			}
		}
	}
	return true
}

// keys returns the combinations of columns that could form the table's key, most likely first:
//
//   - an id column and a line number;
//   - an id column alone;
//   - an id column and an item or shop column;
//   - the date of a time series.
//
// The key of a purchase log never includes the item. A later order may list an item twice, and a
// return must not replace its purchase. An event log gets no key, which every posted event would
// need.
func (c *collection) keys(all *drafter, s *schemas.Schema) (keys [][]*sharedColumn) {
	if c.events || all.rows < fewRows || all.rows < minKeyRows && !c.suggests {
		return nil
	}
	var ids, lines, things []*sharedColumn
	var when *sharedColumn
	timed := slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time })
	events := slices.ContainsFunc(all.columns,
		func(p *profile) bool { return p.header.Reference || p.group })
	for _, one := range c.columns {
		p, h, k := one.all, one.all.header, schemas.ColumnIndex(s, one.name)
		switch unique := one.every(func(p *profile) bool { return p.unique }); {
		case !c.isComplete(one) || p.name == s.Label:
		case k >= 0 && s.Columns[k].Kind == schemas.Time:
			when = one
		case p.rounded || p.lists || p.long || p.unusable != "" || p.fits(schemas.Numeric) &&
			!p.whole || p.fits(schemas.Time) || p.column.Kind == schemas.Text:
		case lineNames.MatchString(p.name) && p.fits(schemas.Numeric) && !unique && !h.Measure:
			lines = append(lines, one)
		case h.Measure || p.booleans:
		// The ids of order lines come from a database, unless they count the file's rows.
		case h.Item && h.ID && unique && orderLineNames.MatchString(p.name):
			if !p.rising || !c.isRowCounter(one, all.rows) {
				ids = append(ids, one)
			}
		case p.personal != "":
			if h.Person && h.ID && unique && !timed && !events && all.rows >= minPeopleRows &&
				!c.isRowCounter(one, all.rows) {
				ids = append(ids, one)
			}
		case p.group, h.Reference && (k < 0 || h.ID), h.ID && !h.Thing() && unique:
			if !c.isRowCounter(one, all.rows) {
				ids = append(ids, one)
			}
		case h.Item || h.Code || h.ID || p.namesNodes || p.column.Kind == schemas.Category:
			if !unique {
				things = append(things, one)
			}
		}
	}
	// Try first the columns that most likely identify an item or a shop. For example, item numbers
	// come before item names, and purely descriptive columns come last.
	slices.SortStableFunc(things,
		func(a, b *sharedColumn) int { return b.all.identifierRank() - a.all.identifierRank() })
	// Of the ids that the lines of an order share, the group column is the most reliable.
	if at := slices.IndexFunc(ids, func(s *sharedColumn) bool { return s.all.group }); at > 0 {
		ids[0], ids[at] = ids[at], ids[0]
	}
	for _, id := range ids {
		for _, line := range lines {
			keys = append(keys, []*sharedColumn{id, line})
		}
	}
	for _, id := range ids {
		if c.choices.Horizon == "" || !id.all.group {
			keys = append(keys, []*sharedColumn{id})
		}
	}
	if c.choices.Horizon != "" { // the rows may be lines; see forecast.setStepKey
		return keys
	}
	for _, id := range ids {
		for _, thing := range things {
			if thing.all.header.Item && !s.Baskets || thing.all.namesNodes {
				keys = append(keys, []*sharedColumn{id, thing})
			}
		}
	}
	if when != nil && !when.all.clock && !s.Baskets {
		events = events || slices.ContainsFunc(s.Columns, isOwner)
		if key := c.seriesKey(when, things); len(key) > 1 || key != nil && !events {
			keys = append(keys, key)
		}
	}
	return keys
}

// identifierRank scores how likely the column is to identify an entity such as an item or a shop.
// Higher is more likely.
func (p *profile) identifierRank() (rank int) {
	for _, says := range []bool{p.header.Item, p.header.ID, p.header.Item || p.header.Code,
		p.namesNodes} {
		if says {
			rank++
		}
	}
	return rank
}

// isRowCounter reports whether a column may be a row or order counter that restarts in each export.
// Either of two signs is enough: the column's name suggests a row number, or its numbers in one of
// the files start near 1 and have few gaps.
func (c *collection) isRowCounter(s *sharedColumn, rows int) bool {
	// A column looks like a row counter if its lowest value is at most `start`, and its highest
	// value is at most `sparse` times the number of rows. Gaps are allowed because the export may
	// have been filtered.
	const start, sparse = 10, 10
	counts := rowNumbers.MatchString(s.name)
	if c.suggests { // the user must confirm the key, and knows whether its numbers restart
		return counts
	}
	c.each(s, func(e *nodeFile, p *profile) {
		low, high, next := math.Inf(1), math.Inf(-1), p.recorded.reader()
		for range e.logged {
			text := next()
			if text == "" {
				continue
			}
			x, isCount := countIn(text)
			if !isCount {
				return
			}
			low, high = min(low, x), max(high, x)
		}
		counts = counts || low <= start && high <= float64(sparse*rows)
	})
	return counts
}

// countIn parses a possible row number, such as 7, #7, Row7 or 1,007.
func countIn(text string) (n float64, ok bool) {
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		return n, true
	}
	m := rowCount.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	for _, r := range m[1] {
		if r >= '0' && r <= '9' {
			n = 10*n + float64(r-'0')
		}
	}
	return n, true
}

// seriesKey returns the key of time series: the time column and the columns that identify a series,
// which must be among `things`. It returns nil if the rows form no series.
func (c *collection) seriesKey(when *sharedColumn, things []*sharedColumn) []*sharedColumn {
	if slices.ContainsFunc(c.columns, (*sharedColumn).groupsLines) {
		return nil
	}
	set := c.seriesAmong(things, c.instants(when))
	if set == nil {
		return nil
	}
	key := []*sharedColumn{when}
	for _, name := range append(named(c.options.NodesBy), set.Columns...) {
		key = append(key, c.column(name))
	}
	return key
}

// groupsLines reports whether the column holds order ids, and some orders span several rows. A file
// with such a column cannot be keyed by its time and item columns, because two orders may contain
// the same item at the same time.
func (s *sharedColumn) groupsLines() bool {
	return s.all.group || s.all.header.Reference && s.all.column.Kind == schemas.ID &&
		!s.every(func(p *profile) bool { return p.unique })
}

// identifies reports whether the key is unique within every file.
func (c *collection) identifies(key []*sharedColumn) bool {
	if slices.ContainsFunc(key, func(s *sharedColumn) bool { return slices.Contains(s.in, nil) }) {
		return false
	}
	for file := range c.files {
		hashes := slices.Collect(c.rowHashes(file, key, maphash.MakeSeed()))
		if countDistinct(hashes) < len(hashes) {
			return false
		}
	}
	return true
}

// keyed returns a copy of the draft's schema in which the given columns form the key. It also
// returns the columns that are still ignored.
func (c *collection) keyed(d *Draft, key []*sharedColumn) (*schemas.Schema, []Ignored) {
	s, ignored := d.Schema, d.Ignored
	for _, one := range slices.Backward(key) {
		s, ignored = c.withoutIgnoring(s, ignored, one)
		if k := schemas.ColumnIndex(s, one.name); k >= 0 {
			s.Columns[k] = one.all.asKey(s.Columns[k])
			continue
		}
		s.Columns = slices.Insert(s.Columns, 0, schemas.Column{Name: one.name, Kind: schemas.Key,
			Key: true, Inherit: inherits(d, one.name), Aliases: c.otherNames(one)})
	}
	return s, ignored
}

// asKey turns the definition of a feature column into that of a key column. A key column must store
// different values as different numbers. It therefore cannot be an open category, which reads all
// unlisted values as missing.
//
// It cannot use hashed ids either, because hashes can collide. asKey lists such ids in the schema
// instead, unless they may identify people. In that case they stay hashed, and the resulting schema
// fails validation.
func (p *profile) asKey(c schemas.Column) schemas.Column {
	c.Key, c.Open = true, false
	if c.Hashed && !c.Owner && p.header.Thing() && p.personal == "" {
		var words []string
		for word, n := range p.idCounts() {
			if n >= minFrequency(p.values) && p.looksImpersonal(word) {
				words = append(words, word)
			}
		}
		slices.SortFunc(words, compareNatural)
		c.Hashed, c.Categories, c.Min, c.Max = false, words, 1, float64(len(words))
	}
	// The column is close to the limit on the number of categories. Convert it to an id column,
	// which allows more distinct values.
	if c.Kind == schemas.Category && 10*len(p.words) > 9*schemas.MaxCategories {
		c.Kind, c.Min, c.Max = schemas.ID, 1, float64(len(c.Categories))
	}
	return c
}
