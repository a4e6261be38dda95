package querycmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/query"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// byDay is the --by value that groups by the day of the time column. A column that is actually
// named "day" takes precedence.
const byDay = "day"

// spec builds the query's job specification from the flags, and leaves the job's name empty. It
// returns nil if --resume is set, because that query is already defined.
func (c *Command) spec(now time.Time) (*choirv1.JobSpec, error) {
	switch asks := !c.isSummary() || len(c.Where) > 0 || c.Schema+c.From+c.To+c.Purpose != ""; {
	case c.Resume != "" && asks:
		return nil, usererr.Usage("--resume cannot be combined with flags that define a query",
			"omit those flags; the earlier query is already defined")
	case c.Resume == "" && c.Finer:
		return nil, usererr.Usage("--finer requires --resume",
			"a new query uses finer bins automatically when it needs them")
	case c.Resume != "":
		return nil, nil
	case c.Schema == "":
		return nil, usererr.Usage("missing flag --schema",
			"pass the schema that the nodes used for their import")
	case len(c.Percent) > 0 && len(c.Quantiles) == 0:
		return nil, usererr.Usage("--percent requires --quantiles", "add --quantiles COLUMN")
	case c.MinimumCohort < 1:
		return nil, usererr.Usage("--minimum-cohort is 0", "use 1 or more")
	}
	schema, err := rowsfile.ReadTableSchema(c.Schema)
	if err != nil {
		return nil, err
	}
	q, err := c.question(schema, now)
	if err != nil {
		return nil, err
	}
	if _, err := q.Plan(schema); err != nil {
		return nil, usererr.Usage(err.Error(), hintFor(err, schema))
	}
	spec := q.Spec("", schema, c.MinimumCohort)
	spec.Purpose = c.Purpose
	return spec, nil
}

func (c *Command) isSummary() bool {
	return !c.Count && len(slices.Concat(c.By, c.Sum, c.Mean, c.Median, c.Quantiles)) == 0
}

func (c *Command) question(schema *schemas.Schema, now time.Time) (_ *query.Question, err error) {
	q := &query.Question{}
	if q.Within, err = c.days(); err != nil {
		return nil, err
	}
	for _, text := range c.Where {
		if err := addFilter(q, schema, text); err != nil {
			return nil, err
		}
	}
	part := query.Part{Measures: c.measures()}
	for _, name := range c.By {
		part.By = append(part.By, columnOf(schema, name))
	}
	q.Parts = []query.Part{part}
	if c.isSummary() {
		q.Parts, q.Describes = query.Describe(schema), true
	}
	byTime := func(p query.Part) bool { return slices.Contains(p.By, query.TimeColumn(schema)) }
	if !slices.ContainsFunc(q.Parts, byTime) {
		return q, nil
	}
	all := query.AllDays()
	days := *cmp.Or(q.Within, &all)
	// Without --to, end the range tomorrow, because time zones east of UTC may already have reached
	// that date.
	if days.Last == all.Last {
		days.Last = max(days.First, query.DayOf(now.UTC())+1)
	}
	q.Days = &days
	if days.First == all.First || q.Describes {
		q.FitDays(schema, days.Last)
	}
	return q, nil
}

// columnOf resolves a column name from the command line. It maps "day" (byDay) to the schema's time
// column, and returns other names unchanged.
func columnOf(schema *schemas.Schema, word string) string {
	named := slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return c.Name == word })
	if word == byDay && !named {
		return cmp.Or(query.TimeColumn(schema), word)
	}
	return word
}

// days returns the date range given by --from and --to, or nil if neither is set.
func (c *Command) days() (_ *query.Days, err error) {
	if c.From+c.To == "" {
		return nil, nil
	}
	days := query.AllDays()
	if c.From != "" {
		if days.First, err = parseDay("--from", c.From); err != nil {
			return nil, err
		}
	}
	if c.To != "" {
		if days.Last, err = parseDay("--to", c.To); err != nil {
			return nil, err
		}
	}
	if days.First > days.Last {
		return nil, usererr.Usage("--from is after --to", "swap them")
	}
	return &days, nil
}

func parseDay(flag, text string) (int, error) {
	t, err := time.Parse(time.DateOnly, text)
	if err != nil {
		return 0, usererr.Usage(fmt.Sprintf("%s is %.40q, which is not a valid date", flag, text),
			"use a date without a time, such as 2026-03-31")
	}
	return query.DayOf(t), nil
}

func addFilter(q *query.Question, schema *schemas.Schema, text string) error {
	name, value, found := strings.Cut(text, "=")
	name, value = strings.TrimSpace(name), strings.TrimSpace(value)
	i := slices.IndexFunc(schema.Columns, func(c schemas.Column) bool { return c.Name == name })
	switch {
	case !found || i < 0 && strings.ContainsAny(name, "<>!"):
		return usererr.Usage(fmt.Sprintf("--where is %.60q; expected COLUMN=VALUE", text),
			"filters accept only booleans and categories listed in the schema, because a numeric range "+
				"could single out a customer")
	case name != "" && columnOf(schema, name) == query.TimeColumn(schema):
		return usererr.Usage("--where cannot filter on the time column",
			"select days with --from and --to")
	case i >= 0 && schema.Columns[i].Kind == schemas.Boolean:
		switch strings.ToLower(value) {
		case "true", "yes", "1":
			value = "true"
		case "false", "no", "0":
			value = "false"
		default:
			return usererr.Usage(fmt.Sprintf("--where: column %s is a boolean, and %.60q is not true "+
				"or false", name, value),
				fmt.Sprintf("use %[1]s=true or %[1]s=false, even if your data files use other words", name))
		}
	}
	k := slices.IndexFunc(q.Where, func(f query.Filter) bool { return f.Column == name })
	if k < 0 {
		k, q.Where = len(q.Where), append(q.Where, query.Filter{Column: name})
	}
	q.Where[k].Values = append(q.Where[k].Values, value)
	return nil
}

// measures returns the statistics that the query must compute, with one element for each column
// named in --sum, --mean, --median or --quantiles.
func (c *Command) measures() (all []query.Measure) {
	for _, name := range slices.Concat(c.Sum, c.Mean, c.Median, c.Quantiles) {
		if slices.ContainsFunc(all, func(m query.Measure) bool { return m.Column == name }) {
			continue
		}
		m := query.Measure{Column: name,
			Sum: slices.Contains(c.Sum, name) || slices.Contains(c.Mean, name)}
		if slices.Contains(c.Quantiles, name) {
			if m.Percents = slices.Clone(c.Percent); len(m.Percents) == 0 {
				m.Percents = []float64{25, 50, 75}
			}
		}
		if slices.Contains(c.Median, name) {
			m.Percents = append(m.Percents, 50)
		}
		slices.Sort(m.Percents)
		m.Percents = slices.Compact(m.Percents)
		all = append(all, m)
	}
	return all
}

// hintFor returns a hint for an invalid query.
func hintFor(err error, schema *schemas.Schema) string {
	if unknown, ok := errors.AsType[*query.UnknownError](err); ok {
		if unknown.Word == byDay && query.TimeColumn(schema) == "" {
			return "grouping by day requires a column of kind time"
		}
		return usererr.Suggest(unknown.Word, unknown.Known)
	}
	if errors.Is(err, query.ErrTooLarge) {
		return "query fewer days with --from and --to, or fewer columns or quantiles"
	}
	var by, numbers []string
	for _, p := range query.Describe(schema) {
		by = append(by, p.By...)
		for _, m := range p.Measures {
			numbers = append(numbers, m.Column)
		}
	}
	if i := slices.Index(by, query.TimeColumn(schema)); i >= 0 {
		by[i] = byDay
	}
	return fmt.Sprintf("columns to group by: %s; numeric columns: %s",
		joinFirst(by), joinFirst(numbers))
}

// joinFirst joins names with commas, truncating a long list. It returns "none" for an empty list.
func joinFirst(names []string) string {
	const maxShown = 10
	if len(names) > maxShown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxShown], ", "), len(names)-maxShown)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
