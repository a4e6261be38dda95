package tryout

import (
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// sumLines returns each node's totals and the number of lines. `keys` has an empty record for each
// node key, from which Config.shards makes the nodes in the order of the tables. Like a node,
// sumLines reads the lines twice instead of holding them.
func (c Config) sumLines() (tables []*totals.Table, keys []*record, lines int, _ error) {
	s := new(*schemas.WithoutHistoryColumns(c.Schema))
	if table := schemas.ForFiles(s); table != nil && table.Grow {
		s.Columns = slices.Clone(s.Columns)
		s.LabelColumn().Min, s.LabelColumn().Max = -1e15, 1e15 // only the totals are clamped
	}
	c.Schema = s
	var surveys []*totals.Survey
	nodes, now := map[string]int{}, time.Now()
	days := totals.NewDays(s, now)
	err := c.eachLine(func(key string, line schemas.Row) {
		if _, seen := nodes[key]; !seen {
			nodes[key] = len(keys)
			if len(c.Files) == 1 && len(keys) >= maxNodes {
				nodes[key] %= maxNodes // see mergeGroups
			} else {
				surveys = append(surveys, totals.NewSurvey(s, s.History))
			}
			keys = append(keys, &record{nodeKey: key})
		}
		surveys[nodes[key]].Add("", line, now.Unix(), now.Unix())
		days.Add(line)
		lines++
	})
	if err != nil || lines == 0 {
		return nil, nil, 0, err
	}
	var builders []*totals.Builder
	for _, survey := range surveys {
		if len(c.Files) == 1 { // otherwise each node has its own file
			survey.Cover(days.Spans(), now.Unix())
		}
		builders = append(builders, totals.NewBuilder(s, s.History, survey.Coverage(now)))
	}
	c.Skipped = nil // already reported
	err = c.eachLine(func(key string, line schemas.Row) { builders[nodes[key]].Add(line) })
	for _, b := range builders {
		tables = append(tables, b.Table())
	}
	return tables, keys, lines, err
}

// eachLine passes the rows of all files to a callback, with their record.nodeKey.
func (c Config) eachLine(each func(key string, line schemas.Row)) error {
	for _, file := range c.Files {
		nodeOf, err := c.nodesOf(file)
		if err != nil {
			return err
		}
		err = c.readRows(file, func(line int, row schemas.Row) error {
			key, err := nodeOf(line)
			each(key, row)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
