package infer

import (
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"strings"

	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// aliasHint explains how to include a file that uses different column names.
const aliasHint = "if this file has the same columns under different names: (1) run choir try " +
	"without this file; (2) add this file's column names to the resulting schema.yaml as aliases, " +
	"as in {name: price, aliases: [Preis], …}; (3) run choir try on all files with --schema"

// vocabularyWarnings warns if a file shares no value of a category column with any other file. It
// does not warn about mostly numeric values, such as postcodes. Nor does it warn if there are three
// or more files and each has its own values.
func (c *collection) vocabularyWarnings(s *sharedColumn) (warnings []string) {
	files, compared := map[string]int{}, 0
	words := func(p *profile) (all []string) {
		for _, word := range p.nonNullWords() {
			all = append(all, strings.ToLower(word))
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	c.each(s, func(_ *nodeFile, p *profile) {
		compared++
		for _, word := range words(p) {
			files[word]++
		}
	})
	c.each(s, func(e *nodeFile, p *profile) {
		own := words(p)
		if len(own) > 1 && len(own) < len(files) && 2*p.digits < p.values &&
			!slices.ContainsFunc(own, func(word string) bool { return files[word] > 1 }) {
			warnings = append(warnings, fmt.Sprintf("%s: column %s has no value in common with the other "+
				"files, so the shops cannot learn about this column from each other; if the files spell the "+
				"same values differently, use one spelling in all files", e.name, s.name))
		}
	})
	if len(warnings) == compared && compared > 2 {
		return nil
	}
	return warnings[:min(len(warnings), max(compared-1, 0))]
}

// checkOverlap rejects two files that share most of their rows, as two exports from one shop do. It
// skips a file that has many duplicate rows itself, because such a file has too few columns to
// distinguish rows.
func (c *collection) checkOverlap() error {
	if len(c.files) == 1 || c.files[0].how.AsIs {
		return nil
	}
	var columns []*sharedColumn
	for _, s := range c.columns {
		if !slices.Contains(s.in, nil) && !rowNumbers.MatchString(s.name) {
			columns = append(columns, s)
		}
	}
	// maps a row hash to the first file with that row
	seed, first := maphash.MakeSeed(), map[uint64]int{}
	for i, e := range c.files {
		rows, equal := c.countRows(i, columns, seed), make([]int, i)
		for row := range rows {
			if other, seen := first[row]; seen {
				equal[other]++
			} else {
				first[row] = i
			}
		}
		for j, n := range equal {
			other := c.files[j]
			if n >= minKeyRows && 2*n > min(e.rows, other.rows) && 10*len(rows) >= 9*e.rows {
				return usererr.WithKind(fmt.Errorf("%s and %s have %d rows in common; if both are exports "+
					"from one shop, pass only one of them and import the other later", other.name, e.name, n),
					validate.ErrRejected)
			}
		}
	}
	return nil
}

// countRows counts the rows of a file, grouped by the hash of their values in the given columns.
func (c *collection) countRows(
	file int, columns []*sharedColumn, seed maphash.Seed,
) map[uint64]int {
	rows := make(map[uint64]int, c.files[file].logged)
	for hash := range c.rowHashes(file, columns, seed) {
		rows[hash]++
	}
	return rows
}

// rowHashes yields a hash of the given columns for each row of a file that is not left out.
func (c *collection) rowHashes(
	file int, columns []*sharedColumn, seed maphash.Seed,
) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		var values []func() string
		for _, s := range columns {
			values = append(values, s.in[file].recorded.reader())
		}
		var hash maphash.Hash
		hash.SetSeed(seed)
		for row := range c.files[file].logged {
			hash.Reset()
			for _, next := range values {
				_, _ = hash.WriteString(next()) // maphash writes never fail
				_ = hash.WriteByte(0)
			}
			if !c.files[file].isLeftOut(row) && !yield(hash.Sum64()) {
				return
			}
		}
	}
}
