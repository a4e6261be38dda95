package tryout

import (
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/model/data"
)

// group has rows that stay together: those of a file, of a value of Config.NodesBy, or of an owner.
type group struct {
	name string
	rows []data.Row
}

// read returns the rows of each shop. Those of a single shop are grouped by a column, in order of
// first appearance. Without a column, each of its rows is a group.
func (c Config) read(by string) (groups []group, err error) {
	if len(c.Shops) == 1 {
		return c.readGroups(c.Shops[0], by)
	}
	for _, shop := range c.Shops {
		rows, _, err := c.readRows(shop)
		if err != nil {
			return nil, err
		}
		groups = append(groups, group{shop.Name, rows})
	}
	return groups, nil
}

func (c Config) readGroups(shop shopsfile.Shop, by string) (groups []group, err error) {
	rows, lines, err := c.readRows(shop)
	if err != nil {
		return nil, err
	}
	if by == "" {
		for i := range rows {
			groups = append(groups, group{rows: rows[i : i+1]})
		}
		return groups, nil
	}
	names := map[int]string{}
	err = c.open(shop, func(f io.Reader, format data.Format, how data.CSV) error {
		return format.ColumnOf(f, shop.File, c.Schema, how, by, func(line int, text string) error {
			names[line] = text
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	places := map[string]int{}
	for i, line := range lines {
		name := names[line]
		if name == "" {
			return nil, fmt.Errorf("%s:%d: column %s, which names the row's owner, is empty", shop.File,
				line, by)
		}
		at, known := places[name]
		if !known {
			at, groups = len(groups), append(groups, group{name: name})
			places[name] = at
		}
		groups[at].rows = append(groups[at].rows, rows[i])
	}
	return groups, nil
}

// readRows returns the rows of a shop with their line numbers, and reports doubtful ones.
func (c Config) readRows(shop shopsfile.Shop) (rows []data.Row, lines []int, err error) {
	err = c.open(shop, func(f io.Reader, format data.Format, how data.CSV) error {
		s, err := format.Read(f, shop.File, c.Schema, how, func(line int, row data.Row) error {
			rows, lines = append(rows, row), append(lines, line)
			return nil
		})
		doubtful := s.Rows > 0 || len(s.Doubts) > 0 || len(s.Warnings) > 0 || s.OneLabel != ""
		if err == nil && doubtful && c.Skipped != nil {
			c.Skipped(s)
		}
		return err
	})
	return rows, lines, err
}

// open opens a shop's file, or its folder of images, for a function that reads it.
func (c Config) open(shop shopsfile.Shop, read func(io.Reader, data.Format, data.CSV) error) error {
	format, how, err := shop.Read.How()
	if err != nil {
		return err
	}
	f, err := how.Open(shop.File, c.Schema)
	if err != nil {
		return err
	}
	defer f.Close()
	return read(f, format, how)
}
