package parse

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
)

// inheritance fills the empty cells of columns with Inherit from the first line of their group. It
// works on raw cells, before rows are filtered or parsed. A first line therefore passes on its
// cells even if it is skipped itself.
//
// The owner columns always inherit with the others, and must not change within a group. A
// customer's values are then stored only in rows that the customer's erasure finds.
type inheritance struct {
	schema  *schemas.Schema
	missing []string // the file's markers for a missing value
	group   int      // index of the group column
	columns []int    // indexes of the columns with Inherit, and of the owner columns
	firsts  firstLines
	// damaged is true after a line that could not be split into cells. Its group is unknown, so a
	// later line without any of the inherited cells may belong to that group.
	damaged bool
	// sparse is true if a first line may rightly have none of the inherited cells. Only the line
	// directly after a damaged one is then suspected.
	sparse bool
	// scoring is true in batch prediction, which needs a result for every line.
	scoring  bool
	asIs     bool // whether a line that is scored without the group column may have empty cells
	started  bool // whether the file's first group has begun
	headless int  // number of lines that were skipped with errHeadless
}

// newInheritance returns nil if none of the columns that are read inherits.
func newInheritance(s *schemas.Schema, f *fieldParser) *inheritance {
	h := &inheritance{schema: s, missing: f.missing, group: schemas.GroupIndex(s),
		scoring: f.config.scoring != nil, asIs: f.config.AsIs}
	for k := range s.Columns {
		if c := &s.Columns[k]; (c.Inherit || c.Owner && !c.Group) && !f.config.scoring.skips(k) {
			h.columns = append(h.columns, k)
		}
	}
	if h.declared() == 0 {
		return nil
	}
	h.sparse = h.declared() == 1
	return h
}

// declared counts those of h.columns that set Inherit.
func (h *inheritance) declared() (n int) {
	for _, k := range h.columns {
		if h.schema.Columns[k].Inherit {
			n++
		}
	}
	return n
}

// absentCell stands for a column that a line lacks. Other cells are strings or JSON values.
type absentCell struct{}

// These errors invalidate one row. Any other error from inheritance.fill rejects the file.
var (
	errFirstDamaged = errors.New("the first line of this row's group may be an earlier line that " +
		"could not be read; correct that line")
	errFirstTooFar = errors.New("the first line of this row's group is too far above to inherit " +
		"from; sort the file so that the lines of a group are adjacent")
	errFirstAbsent = errors.New("this row's group does not start with the line that holds the " +
		"inherited values; export all lines of a group together, with that line first")
	errOtherOwner = errors.New("the customer differs from that on the first line of this row's " +
		"group; correct the row, or choose a group column that identifies one order")
	errNoGroup = errors.New("the row lacks the group column")
)

// errHeadless means that the file starts in the middle of a line's group, and so lacks that group's
// first line. Such a line is skipped, because it would replace a complete stored row.
var errHeadless = errors.New("the first line of the group is missing")

// fill replaces the empty cells of one line. cells[i] belongs to h.columns[i].
func (h *inheritance) fill(group any, cells []any) error {
	damaged := h.damaged
	h.damaged = damaged && !h.sparse
	if group == (absentCell{}) {
		return h.checkUngrouped(cells)
	}
	if h.isEmpty(group) {
		return nil
	}
	name := idText(group)
	first, known := h.firsts.find(name)
	if !known {
		return h.startGroup(name, cells, damaged)
	}
	if first.err == nil && h.changesOwner(first.cells, cells) {
		return errOtherOwner
	}
	for i, k := range h.columns {
		empty, c := h.isEmpty(cells[i]), &h.schema.Columns[k]
		switch {
		case first.err != nil && empty:
			return first.err
		case first.err != nil, first.cells[i] == absentCell{}:
		case empty:
			cells[i] = first.cells[i]
		// The group's earlier lines have already been delivered as negative examples.
		case c.Filled && c.Name == h.schema.Label && h.isEmpty(first.cells[i]) && isTrue(c, cells[i]):
			return fmt.Errorf("label %s is filled here, but empty on the first line of the group; put "+
				"the line with the group's values first, or remove inherit from the column", c.Name)
		}
	}
	if first.headless {
		return h.skipHeadless(first)
	}
	return nil
}

// checkUngrouped refuses to score a line without the group column if training might have filled one
// of its cells from another line.
func (h *inheritance) checkUngrouped(cells []any) error {
	at := slices.IndexFunc(cells, func(cell any) bool { return cell != absentCell{} && h.isEmpty(cell) })
	if !h.scoring || h.asIs || at < 0 {
		return nil
	}
	return fmt.Errorf("%w %s, so the empty cell in %s cannot inherit from the group's first line; "+
		"export that column, or add --as-is if each row is complete", errNoGroup,
		h.schema.Columns[h.group].Name, h.schema.Columns[h.columns[at]].Name)
}

// changesOwner reports whether a later line names an owner that its first line does not.
func (h *inheritance) changesOwner(first, later []any) bool {
	for i, k := range h.columns {
		if h.schema.Columns[k].Owner && !h.isEmpty(later[i]) && idText(later[i]) != idText(first[i]) {
			return true
		}
	}
	return false
}

// startGroup records a line whose group is not among the recent ones.
func (h *inheritance) startGroup(name string, cells []any, afterDamage bool) error {
	first, anyEmpty, allEmpty := firstCells{cells: slices.Clone(cells)}, false, true
	for i, k := range h.columns {
		if h.isEmpty(cells[i]) {
			anyEmpty = true
		} else if h.schema.Columns[k].Inherit { // an export may repeat the owner on every line
			allEmpty = false
		}
	}
	switch {
	case h.firsts.wasForgotten(name):
		first.err = errFirstTooFar
	case allEmpty && afterDamage:
		first.err = errFirstDamaged
	case allEmpty && !h.scoring && h.expectsValues():
		first.headless = true
		first.cut = !h.started
	case allEmpty:
		h.sparse = true
	}
	h.started = true
	if err := h.firsts.add(name, first); err != nil || !anyEmpty {
		return err
	}
	if first.headless {
		return h.skipHeadless(first)
	}
	return first.err
}

// skipHeadless returns the error for a line of a group whose first line is absent.
func (h *inheritance) skipHeadless(first firstCells) error {
	if !first.cut {
		return errFirstAbsent
	}
	h.headless++
	return errHeadless
}

// expectsValues reports whether a new group's line without any inherited cell must be a later line.
// Every order has a time. A few other columns may all be optional, but many hardly are. The result
// depends only on the schema, because in a private job one group must not affect another.
func (h *inheritance) expectsValues() bool {
	const many = 4
	return h.declared() >= many || slices.ContainsFunc(h.columns, func(k int) bool {
		c := &h.schema.Columns[k]
		return c.Inherit && (c.Kind == schemas.Time || c.Required)
	})
}

// warnings reports the lines that were skipped with errHeadless. h may be nil.
func (h *inheritance) warnings(file string) []string {
	if h == nil || h.headless == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s: skipped %s, because the file starts in the middle of a group "+
		"with the same %s", file, format.Count(h.headless, "row"), h.schema.Columns[h.group].Name)}
}

func (h *inheritance) isEmpty(cell any) bool {
	text := strings.TrimSpace(CellText(cell))
	return schemas.IsBlank(text) || slices.Contains(h.missing, text)
}

// isTrue reports whether a column with Filled reads the cell as true.
func isTrue(c *schemas.Column, cell any) bool {
	var x [1]float64
	return schemas.FromText(c, fieldText(CellText(cell)), x[:]) == nil && x[0] == 1
}

// idText returns the form in which the ids of groups and owners are compared.
func idText(cell any) string { return schemas.FoldedID(fieldText(CellText(cell))) }

// CellText returns a field or a JSON value as text. It returns "" for null.
func CellText(cell any) string {
	switch cell := cell.(type) {
	case nil, absentCell:
		return ""
	case string:
		return cell
	case float64:
		return strconv.FormatFloat(cell, 'f', -1, 64)
	}
	return fmt.Sprint(cell)
}

// inheritError adds the position to an error from inheritance.fill.
func (f *rowReader) inheritError(line int, err error) error {
	if errors.Is(err, errHeadless) {
		return err
	}
	if err == nil || errors.Is(err, errFirstDamaged) || errors.Is(err, errFirstTooFar) ||
		errors.Is(err, errFirstAbsent) || errors.Is(err, errOtherOwner) || errors.Is(err, errNoGroup) {
		return f.badRow(line, err)
	}
	name, line := f.locator.Place(f.name, line)
	return fmt.Errorf("%s:%d: %w", name, line, err)
}

// findInherited locates the group column and the inheriting columns in the header. Call it before
// skipUnread.
func (f *tableReader) findInherited() error {
	h := f.inherits
	if h == nil {
		return nil
	}
	h.columns = slices.DeleteFunc(h.columns,
		func(k int) bool { return !slices.Contains(f.columns, k) })
	f.groupField = slices.Index(f.columns, h.group)
	for _, k := range h.columns {
		f.inheritedFields = append(f.inheritedFields, slices.Index(f.columns, k))
	}
	switch {
	case h.declared() == 0:
		f.inherits = nil
	case f.groupField < 0 && !h.scoring:
		return fmt.Errorf("%s: %w", f.name, validate.MissingColumnError(f.schema, h.group))
	}
	return nil
}

// nextLine is like Table.Next, but fills the inherited cells. It returns the fields together with
// the error if only inheritance failed.
func (f *tableReader) nextLine() (line int, texts []string, err error) {
	line, texts, err = f.nextJoined()
	if f.identifiers != nil && err == nil {
		f.identifiers.readFields(texts)
	}
	h := f.inherits
	if h == nil || errors.Is(err, io.EOF) {
		return line, texts, err
	}
	if err != nil {
		h.damaged = true
		return line, nil, err
	}
	cells := make([]any, len(h.columns))
	for i, field := range f.inheritedFields {
		cells[i] = texts[field]
	}
	var group any = absentCell{}
	if f.groupField >= 0 {
		group = texts[f.groupField]
	}
	err = h.fill(group, cells)
	for i, field := range f.inheritedFields {
		texts[field] = CellText(cells[i])
		f.table.values[field] = plainValue(texts[field])
	}
	return line, texts, f.inheritError(line, err)
}

// nextLine is like NextRecord, but fills the inherited members of a JSON object. It returns the
// object together with the error if only inheritance failed.
func (f *LineReader) nextLine() ([]byte, error) {
	text, err := f.NextRecord()
	if sc := f.fields.config.scoring; sc != nil && err == nil {
		sc.Cells = append(sc.Cells[:0], string(text))
	}
	if err == nil {
		text, err = f.joinTimes(text)
	}
	if f.identifiers != nil && err == nil {
		f.identifiers.readObject(text)
	}
	h := f.inherits
	if h == nil || err != nil {
		return text, err
	}
	names, object, err := Members(text)
	if err != nil { // reported when the line is parsed
		h.damaged = true
		return text, nil
	}
	var group any = absentCell{}
	keys, cells := make([]string, len(h.columns)), make([]any, len(h.columns))
	for i, k := range h.columns {
		keys[i], cells[i] = f.schema.Columns[k].Name, absentCell{}
	}
	for _, name := range names {
		k := f.column(name)
		if i := slices.Index(h.columns, k); i >= 0 {
			keys[i], cells[i] = name, object[name]
		} else if k == h.group {
			group = object[name]
		}
	}
	if err := h.fill(group, cells); err != nil {
		return text, f.inheritError(f.Line, err)
	}
	for i, cell := range cells {
		if cell != (absentCell{}) {
			object[keys[i]] = cell
		}
	}
	return json.Marshal(object)
}
