package infer

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// A draft joins a column of dates with a column of their times of day. It decides from the first
// rows, so that all profiles see the joined cells, even of a pipe.

// timeWords matches the parts of a name that tell "Order Date" from "order_time".
var timeWords = regexp.MustCompile(
	`datum|date|day|time|hour|(uhr)?zeit|fecha|hora|heure|日期|日付|日$|时间|時間|时刻|時刻|` +
		`\b(of|de|at|on|data|ora|orario|horário|clock|local|utc)\b| `)

// subjectOf returns what a column of dates or times is about, such as "order".
func subjectOf(p *profile) string {
	return timeWords.ReplaceAllString(strings.ToLower(strings.ReplaceAll(p.name, "_", " ")), "")
}

// findTimesOfDay pairs the columns whose names have the same subject. If there is only one column
// of dates, a bare name such as "time" also matches. `first` holds the first cells of each column.
func (d *drafter) findTimesOfDay(first map[*profile][]string) {
	var dates, clocks []*profile
	for _, p := range d.columns {
		isDay := func(text string) bool {
			return schemas.IsDay(text) && (p.namedAsTime || !parse.IsPlainNumber(text))
		}
		switch {
		case p.kind != "" && p.kind != schemas.Time:
		case p.mostCellsAre(first[p], isDay):
			dates = append(dates, p)
		case p.mostCellsAre(first[p], isTimeOfDay) && !durationNames.MatchString(p.name) &&
			!d.isChosen(p):
			clocks = append(clocks, p)
		}
	}
	about := func(subject string) int {
		return slices.IndexFunc(clocks, func(p *profile) bool { return subjectOf(p) == subject })
	}
	for _, date := range dates {
		date.onlyDays = true
		at := about(subjectOf(date))
		if at < 0 && len(dates) == 1 {
			at = about("")
		}
		if at >= 0 {
			d.pair(date, clocks[at])
			clocks = slices.Delete(clocks, at, at+1)
		}
	}
}

// pair joins two columns, unless another file has the dates without a time of day.
func (d *drafter) pair(date, clock *profile) {
	clock.unusable = "the time of day of column " + date.name
	if slices.ContainsFunc(d.unjoined, func(name string) bool { return SameName(name, date.name) }) {
		clock.unusable += ", which another file lacks"
		return
	}
	date.timeOfDay = []string{clock.name}
	date.onlyDays = false
}

// unjoinTimes profiles the files again without the times of day that some of them lack. The rows of
// such a file would otherwise be at midnight.
func (c *collection) unjoinTimes() error {
	c.match()
	isJoined := func(p *profile) bool { return p != nil && p.timeOfDay != nil }
	onlyDays := func(p *profile) bool { return p != nil && p.onlyDays }
	for _, s := range c.columns {
		if slices.ContainsFunc(s.in, isJoined) && slices.ContainsFunc(s.in, onlyDays) {
			c.unjoined = append(c.unjoined, s.name)
		}
	}
	if c.unjoined == nil {
		return nil
	}
	for _, e := range c.files {
		if err := c.profileFile(e); err != nil {
			return err
		}
	}
	return nil
}

func isTimeOfDay(text string) bool {
	if !schemas.ClockOnly(text) {
		return false
	}
	_, err := schemas.ReadTime(text, time.UTC)
	return err == nil
}

// mostCellsAre tests the cells that have a value. It allows for a header and a few bad rows.
func (p *profile) mostCellsAre(cells []string, is func(string) bool) bool {
	cells = slices.DeleteFunc(slices.Clone(cells), func(text string) bool {
		return text == p.name || schemas.IsBlank(text) || p.probe.IsMissing(text)
	})
	return shareOf(cells, is) >= .9
}

// isChosen reports whether the caller has given a column another use.
func (d *drafter) isChosen(p *profile) bool {
	ch := &d.choices
	return p.kind != "" || slices.ContainsFunc(
		slices.Concat(ch.Ignore, ch.Keep, ch.Key, []string{d.options.Label, ch.Time, ch.Since}),
		func(name string) bool { return SameName(name, p.name) })
}

// findTimesOfDayIn calls findTimesOfDay with the first rows of a table.
func (d *drafter) findTimesOfDayIn(t *parse.Table, columns []*profile) {
	const maxCells = 40
	first := map[*profile][]string{}
	t.LookAhead(func(row []string) {
		for i, p := range columns {
			if text := strings.TrimSpace(row[i]); text != "" && len(first[p]) < maxCells {
				first[p] = append(first[p], strings.Clone(text))
			}
		}
	})
	d.findTimesOfDay(first)
}

// joinFields adds the times of day to the dates of a table's row.
func (d *drafter) joinFields(fields []string, columns []*profile) {
	for i, p := range columns {
		if p.timeOfDay != nil {
			fields[i] = p.withTimeOfDay(fields[i], fields[d.byName[p.timeOfDay[0]]])
		}
	}
}

// joinMembers is joinFields for a JSON object. The first object decides which columns are joined.
func (d *drafter) joinMembers(names []string, values map[string]any) {
	if len(d.columns) == 0 && len(names) <= schemas.MaxColumns {
		first := map[*profile][]string{}
		for _, name := range names {
			first[d.add(name, objectColumns)] = []string{parse.CellText(values[name])}
		}
		d.findTimesOfDay(first)
	}
	for _, p := range d.columns {
		if p.timeOfDay != nil && values[p.name] != nil {
			values[p.name] = p.withTimeOfDay(parse.CellText(values[p.name]),
				parse.CellText(values[p.timeOfDay[0]]))
		}
	}
}

func (p *profile) withTimeOfDay(date, clock string) string {
	if p.probe.IsMissing(strings.TrimSpace(clock)) {
		return date
	}
	return schemas.JoinTime(date, clock)
}

// markTimesOfDay sets TimeOfDay on the columns of dates that the schema reads or suggests.
func (d *drafter) markTimesOfDay(out *Draft) {
	mark := func(c *schemas.Column) {
		at := slices.IndexFunc(d.columns, func(p *profile) bool { return p.name == c.Name })
		if at >= 0 && (c.Kind == schemas.Time || c.Since != "") {
			schemas.AddTimesOfDay(c, d.columns[at].timeOfDay)
		}
	}
	for k := range out.Schema.Columns {
		mark(&out.Schema.Columns[k])
	}
	for _, ignored := range out.Ignored {
		if ignored.As != nil {
			mark(ignored.As)
		}
	}
}
