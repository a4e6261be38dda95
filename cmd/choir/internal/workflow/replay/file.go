package replay

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
	"choir.example/simulate/federation"
)

const (
	DefaultNodes = 4   // number of nodes if no column assigns rows to nodes
	MaxNodes     = 100 // maximum number of nodes in a replay
)

// Source describes an input file and how to divide its rows into periods and nodes.
type Source struct {
	Name   string
	File   io.Reader
	Read   dialects.Options
	Schema *schemas.Schema // schema of the nodes' tables

	Time  string // column that orders the rows; defaults to the schema's time column
	Every string // period length; the default depends on the file's time range
	// From is the first period whose predictions are evaluated. Earlier periods are used only for
	// training. By default, evaluation starts after the first fifth of the rows.
	From string

	NodesBy string // column that assigns rows to nodes; may be empty
	// Nodes is the number of nodes. If it is 0, there is one node for each value of the NodesBy
	// column, or DefaultNodes nodes if NodesBy is empty.
	Nodes int
	Seed  uint64
}

// File holds the rows of a file, grouped by period and node.
type File struct {
	Skipped validate.Skipped
	Undated int // number of rows skipped because they have no time

	source   Source
	table    *table
	calendar *calendar
	rows     []timedRow // oldest first
	nodes    []string
	periods  []Batch // non-empty periods, oldest first
	// first is the index of the first period whose predictions are evaluated. Earlier periods are
	// used only for training.
	first int
	// stepStart is nil unless the schema has totals; see totals.StepStarts.
	stepStart func(time float64, ahead int) float64
	days      []totals.Span // of all nodes, if the schema has totals
}

// ScoredPeriods returns the number of periods whose predictions the replay evaluates. It excludes
// the initial periods, which are used only for training.
func (f *File) ScoredPeriods() int { return len(f.periods) - f.first }

// timedRow is a row with its time and the value that assigns it to a node.
type timedRow struct {
	Row
	time  float64
	group string
}

// Read reads a whole file into memory and divides its rows into periods and nodes.
func Read(s Source) (*File, error) {
	if label := s.Schema.LabelColumn(); label.Kind == schemas.ID && historyColumn(s.Schema) == nil {
		return nil, usererr.WithHint(fmt.Errorf("label %s contains ids, but the schema has no history "+
			"column for it", label.Name), "add a column of kind sequence, with of: "+label.Name+
			" and with by: set to the customer column")
	}
	s.Schema = schemas.WithoutHistoryColumns(s.Schema)
	s.Time = cmp.Or(s.Time, timeColumn(s.Schema))
	if s.Time == "" {
		return nil, usererr.Usage(s.Name+" has no date column to order its rows by",
			"name a column with --time; it may contain plain numbers, such as years")
	}
	if err := checkLabelDelay(s); err != nil {
		return nil, err
	}
	f := &File{source: s, table: newTable(s.Schema)}
	rows, dates, err := f.read()
	if err != nil {
		return nil, err
	}
	if f.table.isNewestFirst(rows) {
		slices.Reverse(rows)
	}
	slices.SortStableFunc(rows, func(a, b timedRow) int { return cmp.Compare(a.time, b.time) })
	// A row whose label is not final cannot be scored.
	rows, warning, err := datasets.Mature(s.Schema, s.Name, rows,
		func(r timedRow) float64 { return r.time })
	if err != nil {
		return nil, err
	}
	f.Skipped.Warnings = append(f.Skipped.Warnings, warning...)
	if s.Schema.Problem() == schemas.Totals { // the lines of a step stay together
		f.stepStart = totals.StepStarts(s.Schema)
		days := totals.NewDays(s.Schema, time.Now())
		for i := range rows {
			days.AddTime(rows[i].time)
			rows[i].time = f.stepStart(rows[i].time, 0)
		}
		f.days = days.Spans()
	}
	oldest, newest := rows[0].time, rows[len(rows)-1].time
	f.calendar, err = newCalendar(s.Every, dates, s.Schema.Zone(), oldest, newest)
	if err != nil {
		return nil, err
	}
	nodes, err := f.assignNodes(rows)
	if err != nil {
		return nil, err
	}
	f.rows = rows
	return f, f.splitPeriods(rows, nodes)
}

// isNewestFirst reports whether the rows are a log that an import would reverse.
func (t *table) isNewestFirst(rows []timedRow) bool {
	if t.history == nil {
		return false
	}
	var d schemas.Direction[string]
	for _, r := range rows {
		d.Add(r.Row[t.owner], r.time)
	}
	return d.Backwards()
}

// timeColumn returns the name of the schema's time column, or "" if there is none.
func timeColumn(s *schemas.Schema) string {
	for _, c := range s.Columns {
		if c.Kind == schemas.Time {
			return c.Name
		}
	}
	return ""
}

// read parses the rows in the same way as an import. It also reports whether their times are dates
// rather than plain numbers.
func (f *File) read() (rows []timedRow, dates bool, err error) {
	s, wide := f.source, *f.source.Schema
	when, err := includeColumn(&wide, s.Time, "--time")
	if err != nil {
		return nil, false, err
	}
	by := -1
	if name := cmp.Or(s.NodesBy, ownerColumn(s.Schema)); name != "" {
		if by, err = includeColumn(&wide, name, "--nodes-by"); err != nil {
			return nil, false, err
		}
	}
	texts, err := f.readTexts(&wide)
	if err != nil {
		return nil, false, err
	}
	if len(texts) == 0 {
		return nil, false, fmt.Errorf("%s has no rows with a value for the label %s",
			s.Name, s.Schema.Label)
	}
	times := &timeReader{dates: strings.EqualFold(s.Time, timeColumn(s.Schema)),
		zone: location(s.Schema.Zone())}
	for _, r := range texts {
		if r[when] == "" {
			f.Undated++
			continue
		}
		d := timedRow{Row: r[:len(f.table.columns)]}
		if d.time, err = times.read(r[when]); err != nil {
			return nil, false, usererr.WithHint(fmt.Errorf("%s: column %s: %w", s.Name, s.Time, err),
				"set --time to the schema's time column, or to a column of plain numbers or dates such as "+
					"2026-03-14")
		}
		if s.NodesBy == "" && f.table.entity != nil {
			d.group = r.join(f.table.entity)
		} else if by >= 0 {
			d.group = r[by]
		}
		rows = append(rows, d)
	}
	if len(rows) == 0 {
		return nil, false, usererr.WithHint(fmt.Errorf("%s: column %s has no values", s.Name, s.Time),
			"choose another column with --time")
	}
	// Times of day are read as times on 1 January 1970.
	hasDate := func(r timedRow) bool { return math.Abs(r.time) >= 2*Day.Seconds() }
	if times.texts && s.Every == "" && !slices.ContainsFunc(rows, hasDate) {
		return nil, false, usererr.WithHint(fmt.Errorf("%s: column %s has times of day without dates, "+
			"which do not order the rows", s.Name, s.Time),
			"choose a date column with --time; if all rows are from one day, pass --every 1h")
	}
	return rows, times.dates, nil
}

// includeColumn returns the index of the named column in a parsed row. If the schema ignores the
// column, includeColumn first adds it to the schema so that its values are read.
func includeColumn(s *schemas.Schema, name, flag string) (int, error) {
	same := func(other string) bool { return strings.EqualFold(other, name) }
	columns := newTable(s).columns
	switch at, ignored := slices.IndexFunc(columns, same), slices.IndexFunc(s.Ignore, same); {
	case same(s.Label):
		return 0, usererr.Usage(flag+" cannot be the label column, "+s.Label, "choose another column")
	case at >= 0:
		return at, nil
	case ignored < 0:
		return 0, usererr.Usage(fmt.Sprintf("%s: there is no column %q; the columns are %.500s",
			flag, name,
			strings.Join(slices.Concat(columns, s.Ignore), ", ")), "")
	default:
		s.Columns = append(slices.Clip(s.Columns),
			schemas.Column{Name: s.Ignore[ignored], Kind: schemas.ID, Hashed: true, Min: 1, Max: 2})
		s.Ignore = slices.Delete(slices.Clone(s.Ignore), ignored, ignored+1)
		return len(columns), nil
	}
}

// ownerColumn returns the name of the column that identifies the row owner. It returns "" if there
// is no such column, or if its values may be missing.
func ownerColumn(s *schemas.Schema) string {
	for _, c := range s.Columns {
		if c.Owner && c.Required {
			return c.Name
		}
	}
	return ""
}

// readTexts reads the values of the schema's columns as strings, whatever the file format.
func (f *File) readTexts(s *schemas.Schema) (rows []Row, err error) {
	format, how, err := readers.Configure(f.source.Read)
	if err != nil {
		return nil, err
	}
	how.Own, how.Growth = true, growth.New(s)
	add := func(texts []string, absent []int) error {
		r := make(Row, len(texts))
		for i, text := range texts {
			if !slices.Contains(absent, i) {
				// Normalise line breaks within the value, as a node does when it imports a CSV
				// file.
				r[i] = strings.ReplaceAll(text, "\r\n", "\n")
			}
		}
		rows = append(rows, r)
		return nil
	}
	f.Skipped, err = format.Texts(f.source.File, f.source.Name, s, how, add)
	return rows, err
}

// assignNodes names the nodes and returns the node index of each row. Rows are assigned by the
// NodesBy column if there is one. Otherwise the rows of each row owner, such as a customer, go to
// one node, and rows without owners are assigned at random, keeping groups together.
func (f *File) assignNodes(rows []timedRow) ([]int, error) {
	s, nodes := f.source, make([]int, len(rows))
	n, groups := cmp.Or(s.Nodes, DefaultNodes), map[string]int{}
	for i, r := range rows {
		if _, known := groups[r.group]; !known {
			groups[r.group] = len(groups)
		}
		nodes[i] = groups[r.group]
	}
	switch {
	case s.NodesBy != "" && len(groups) < 2:
		return nil, usererr.WithHint(
			fmt.Errorf("column %s has only one distinct value, but a federation needs at least two nodes",
				s.NodesBy),
			"omit --nodes-by")
	case s.NodesBy != "" && s.Nodes == 0 && len(groups) > MaxNodes:
		return nil, usererr.WithHint(fmt.Errorf("column %s has %d distinct values, but a replay "+
			"supports at most %d nodes",
			s.NodesBy, len(groups), MaxNodes),
			"choose another column with --nodes-by, or put several values on each node with --nodes 4")
	case s.NodesBy != "" && s.Nodes > len(groups):
		return nil, usererr.WithHint(fmt.Errorf("column %s has %d distinct values, too few for %d nodes",
			s.NodesBy,
			len(groups), s.Nodes), "omit --nodes-by or --nodes")
	case s.NodesBy != "":
		n = cmp.Or(s.Nodes, len(groups))
	case s.Schema.Problem().IsForecast(): // a series cannot be divided
		n = min(n, len(groups))
	case len(groups) < 2:
		rng := rand.New(rand.NewPCG(s.Seed, 0))
		nodeOf := map[string]int{}
		for i, r := range rows {
			nodes[i] = rng.IntN(n)
			group := r.join(f.table.group)
			if group == "" {
				continue
			}
			if first, known := nodeOf[group]; known {
				nodes[i] = first
			}
			nodeOf[group] = nodes[i]
		}
	}
	for i := range nodes {
		nodes[i] %= n
	}
	for i := range n {
		f.nodes = append(f.nodes, federation.NodeName(i))
	}
	return nodes, nil
}

// maxPeriods is the maximum number of periods that a replay evaluates. Each period advances the
// simulated clock by one day, and the limit keeps the coordinator's certificate from expiring
// during the replay.
const maxPeriods = 1500

// splitPeriods groups the rows into periods and finds the first period to score.
func (f *File) splitPeriods(rows []timedRow, nodes []int) error {
	from := f.calendar.index(f.due(rows[len(rows)/5].time)) + 1
	if f.source.From != "" {
		at, err := f.calendar.parse(f.source.From)
		if err != nil {
			return usererr.Usage("--from: "+err.Error(), "")
		}
		from = f.calendar.index(at)
	}
	var indexes []int // of the periods
	for i, r := range rows {
		if index := f.calendar.index(r.time); i == 0 || index != indexes[len(indexes)-1] {
			if len(f.periods) == 100*maxPeriods {
				return errTooManyPeriods
			}
			f.periods = append(f.periods, Batch{Name: f.calendar.name(index),
				x: f.calendar.chartX(index), Rows: make([][]Row, len(f.nodes)),
				times: make([][]float64, len(f.nodes))})
			indexes = append(indexes, index)
			if index < from {
				f.first++
			}
		}
		b, node := f.periods[len(f.periods)-1], nodes[i]
		b.Rows[node], b.times[node] = append(b.Rows[node], r.Row), append(b.times[node], r.time)
	}
	f.delayArrivals(rows, nodes, indexes)
	if f.source.From == "" {
		f.first = min(f.first, len(f.periods)-1)
	}
	switch {
	case len(f.periods) < 2 && f.calendar.zone != nil && !isDate(rows[len(rows)-1].time) &&
		rows[0].time >= 0:
		return usererr.WithHint(fmt.Errorf("column %s contains small numbers rather than dates, so "+
			"all rows fall in a single period", f.source.Time),
			"set --every to a plain number, such as 100, or choose a date column with --time")
	case len(f.periods) < 2:
		return usererr.WithHint(fmt.Errorf("all rows fall in a single period, %s", f.periods[0].Name),
			"choose shorter periods with --every, or another column with --time")
	case f.first == 0 || f.ScoredPeriods() == 0:
		return usererr.Usage("--from is out of range: the file must have rows both before and after "+
			"that time",
			fmt.Sprintf("choose a value from %s to %s", f.periods[1].Name,
				f.periods[len(f.periods)-1].Name))
	case f.ScoredPeriods() > maxPeriods:
		return errTooManyPeriods
	case f.stepStart != nil:
		return f.sumPeriods(rows, nodes, indexes)
	}
	return nil
}

var errTooManyPeriods error = usererr.WithHint(errors.New(
	"a replay can score at most 1500 periods"),
	"choose longer periods with --every, or a later start with --from")
