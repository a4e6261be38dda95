package schemas

import (
	"cmp"
	"strconv"
	"time"
)

// Groups returns, for each category, boolean and id column, the group number of every row. The map
// is keyed by column name. Group 0 means that the value is missing, and each distinct value has its
// own positive number.
func (s *Schema) Groups(rows []Row) map[string][]int32 {
	all, places := map[string][]int32{}, s.places()
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Kind != Category && c.Kind != Boolean && c.Kind != ID {
			continue
		}
		groups, owners := make([]int32, len(rows)), map[float64]int32{}
		for k, r := range rows {
			switch v := r[places[i]]; {
			case v != v:
			case c.wide():
				groups[k] = cmp.Or(owners[v], int32(len(owners)+1))
				owners[v] = groups[k]
			default:
				groups[k] = int32(v) + 1
			}
		}
		all[c.Name] = groups
	}
	return all
}

// GroupName returns the value of a group from [Schema.Groups], formatted as in a file. It returns
// "" for the group of missing values.
func (s *Schema) GroupName(column string, group int32) string {
	k := s.field(column)
	if k < 0 || group == 0 {
		return ""
	}
	return s.Columns[k].text([]float64{float64(group - 1)})
}

// text formats a column's values as a string that Column.read accepts.
func (c *Column) text(values []float64) string {
	switch c.Kind {
	case Sequence:
		return sequenceText(values)
	case Image:
		return ImageText(c, values)
	}
	x := values[0]
	switch {
	case x != x:
		return ""
	case c.Kind == Category:
		return c.Categories[int(x)]
	case len(c.Categories) > 0:
		return c.Categories[int(x)-1]
	case c.isCondition():
		return c.conditionText(x == 1)
	case c.Kind == Time && !c.Counter && isSerialDate(x): // a time of day, on 1 January 1970
		return time.UnixMicro(int64(x * 1e6)).UTC().Format(time.RFC3339Nano)
	case c.Since != "" && x >= minSerialDate:
		return strconv.FormatFloat(x, 'f', -1, 64) + " " + c.Duration // a bare number would be a date
	case c.Kind == Boolean && x == 1:
		return "TRUE"
	case c.Kind == Boolean:
		return "FALSE"
	}
	return strconv.FormatFloat(x, 'g', -1, 64)
}
