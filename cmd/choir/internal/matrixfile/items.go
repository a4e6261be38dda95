package matrixfile

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// Ranking is a recommender's prediction for one row: one or more distinct item ids and their finite
// scores, highest score first.
type Ranking struct {
	Items  []int32
	Scores []float32
}

// maxRanked is the number of top items kept from a row that has a score for every item.
const maxRanked = 100

const itemsHint = "for each row, write the k best items followed by their k scores, without an " +
	"index column: " +
	`scores, items = logits.topk(50); numpy.save(path, torch.cat([items, scores], 1).numpy())`

// ReadItems reads a recommender's rankings from a CSV or .npy file, which must have the given
// number of rows. Each line has one of two layouts:
//
//   - k items followed by their k scores, or the scores followed by the items.
//   - One score for every item id, starting at id 0.
//
// Items must be spelt as in the label column. An item whose score is -inf or empty is omitted.
func ReadItems(path string, label *schemas.Column, rows int) ([]Ranking, error) {
	file, err := readFile(path)
	if err != nil {
		return nil, err
	}
	all, err := parseItems(file, label, rows)
	if hinted := (*usererr.Hinted)(nil); errors.As(err, &hinted) {
		return nil, usererr.WithHint(fmt.Errorf("%s: %v", path, err), hinted.Hint)
	} else if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("%s: %w", path, err), itemsHint)
	}
	return all, nil
}

func parseItems(file []byte, label *schemas.Column, rows int) ([]Ranking, error) {
	if label.Hashed {
		return nil, usererr.WithHint(fmt.Errorf("label %s is hashed, so different items may have "+
			"the same id",
			label.Name), "list the items in the label's categories, or number them from 1")
	}
	lines, err := linesOf(file)
	if err != nil {
		return nil, err
	}
	first := 0
	if lines.n > 0 && isHeader(lines.at(0), lines.n == rows+1) {
		first = 1
	}
	if lines.n-first != rows {
		return nil, usererr.WithHint(fmt.Errorf("the file has predictions for %s; expected %d",
			format.Count(lines.n-first, "row"), rows), "write one line for each row, in the order of the "+
			"data file; include each customer's first row, even though its history is empty")
	}
	c := newCatalogue(label)
	read, err := c.detectLayout(lines, first)
	if err != nil {
		return nil, err
	}
	all := make([]Ranking, rows)
	for i := range all {
		if all[i], err = read(lines.at(first + i)); err != nil {
			return nil, usererr.WithHint(fmt.Errorf("row %d: %v", i+1, err), c.hint(err))
		}
	}
	return all, nil
}

// cell is one field of a CSV file or one element of a .npy array.
type cell struct {
	text   string  // text of a CSV field; empty for a .npy element
	number float64 // NaN if the text is not a number
}

func (c cell) isInteger() bool {
	return c.number == math.Trunc(c.number) && !math.IsInf(c.number, 0)
}

func (c cell) String() string {
	if c.text != "" {
		return c.text
	}
	return strconv.FormatFloat(c.number, 'f', -1, 32)
}

// lines gives indexed access to the lines of a file. All lines have the same number of cells.
type lines struct {
	n  int
	at func(line int) []cell
}

func linesOf(file []byte) (lines, error) {
	if rest, ok := bytes.CutPrefix(file, []byte(numPyMagic)); ok {
		m, err := parseNumPy(rest)
		if err != nil {
			return lines{}, err
		}
		return linesOfNumbers(m.Rows), nil
	}
	r := csv.NewReader(bytes.NewReader(file))
	r.ReuseRecord = true
	// Store each line as one string. A separate string for each field would use several times as
	// much memory as the file.
	var joined []string
	for {
		fields, err := r.Read()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return lines{}, err
		}
		line := strings.Join(fields, "\x00")
		if strings.Count(line, "\x00") >= len(fields) {
			return lines{}, errors.New("the file is neither UTF-8 text nor a .npy file")
		}
		joined = append(joined, line)
	}
	return lines{len(joined), func(line int) (cells []cell) {
		for text := range strings.SplitSeq(joined[line], "\x00") {
			cells = append(cells, cellOf(strings.TrimSpace(text)))
		}
		return cells
	}}, nil
}

func linesOfNumbers(rows [][]float32) lines {
	return lines{len(rows), func(line int) []cell {
		cells := make([]cell, len(rows[line]))
		for i, x := range rows[line] {
			cells[i].number = float64(x)
		}
		return cells
	}}
}

func cellOf(text string) cell {
	if text == "" {
		return cell{number: math.Inf(-1)}
	}
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		x = math.NaN()
	}
	return cell{text, x}
}

// isHeader reports whether the first line of a file is a header. A line without numbers is a
// header.
//
// The extraLine argument is true if the file has one line more than expected. In that case, a line
// of column numbers (0, 1, 2, …, as pandas writes them) is a header too. The numbers may restart at
// 0 for the second half of the columns.
func isHeader(line []cell, extraLine bool) bool {
	words, counts := true, extraLine
	for i, c := range line {
		words = words && c.text != "" && math.IsNaN(c.number)
		counts = counts && (c.text == strconv.Itoa(i) || c.text == strconv.Itoa(i-len(line)/2))
	}
	return words || counts
}

// catalogue maps the items of a label column to their ids.
type catalogue struct {
	*schemas.Column
	ids map[string]int32 // item name to id; empty if items are numbers
}

func newCatalogue(label *schemas.Column) catalogue {
	c := catalogue{label, map[string]int32{}}
	for i, name := range label.Categories {
		c.ids[name] = int32(i + 1)
	}
	return c
}

// detectLayout infers the file's layout from its first lines and returns a function that parses one
// line.
func (c catalogue) detectLayout(all lines, first int) (func([]cell) (Ranking, error), error) {
	const sampleLines = 100
	width := len(all.at(first))
	k, dense := width/2, width == int(c.Max)+1
	// A line may list k items followed by their k scores, or the scores followed by the items.
	// Examine a sample of the lines to find out which. `front` stays true if the first half of
	// every line could be items. `back` stays true if the second half could.
	front, back := width%2 == 0, width%2 == 0
	for i := first; i < min(all.n, first+sampleLines); i++ {
		line := all.at(i)
		front = front && c.mayBeItems(line[:k], dense)
		back = back && c.mayBeItems(line[k:], dense)
	}
	switch {
	case (front || back) && c.onlyItems(all, first, min(all.n, first+sampleLines)):
		return nil, errors.New("the rows seem to list only items; expected a score for each item too")
	case front:
		return func(line []cell) (Ranking, error) { return c.parseTopK(line[:k], line[k:]) }, nil
	case back:
		return func(line []cell) (Ranking, error) { return c.parseTopK(line[k:], line[:k]) }, nil
	case dense:
		return c.parseDense, nil
	}
	return nil, fmt.Errorf("each row has %s; expected k items and k scores, or one score for each "+
		"id from 0 to %d", format.Count(width, "value"), int(c.Max))
}

// onlyItems detects a file that lists items but no scores. It reports whether every line in the
// range [from, to) contains only distinct items, optionally padded with 0 or -1.
//
// Integer scores can look like item ids. If the first or the second half of the line is always in
// descending order, onlyItems therefore assumes that this half holds scores, and returns false.
func (c catalogue) onlyItems(all lines, from, to int) bool {
	k, longest := len(all.at(from))/2, 0
	falling := func(a, b cell) int { return cmp.Compare(b.number, a.number) }
	frontFalls, backFalls := k > 1, k > 1
	for i := from; i < to; i++ {
		line, seen := all.at(i), map[int32]bool{}
		frontFalls = frontFalls && slices.IsSortedFunc(line[:k], falling)
		backFalls = backFalls && slices.IsSortedFunc(line[k:], falling)
		for len(line) > 0 && (line[len(line)-1].number == 0 || line[len(line)-1].number == -1) {
			line = line[:len(line)-1]
		}
		for _, x := range line {
			id := c.id(x)
			if id < 0 || seen[id] {
				return false
			}
			seen[id] = true
		}
		longest = max(longest, len(line))
	}
	return longest > k && !frontFalls && !backFalls
}

// mayBeItems reports whether the cells could be a list of items, which means that they are all
// names or integers. Set `orScores` if the line could also be a list of scores, because it has one
// cell for every item id. In that case the cells must also be distinct.
func (c catalogue) mayBeItems(cells []cell, orScores bool) bool {
	seen := map[cell]bool{}
	for _, x := range cells {
		name := x.text != "" && (math.IsNaN(x.number) || c.ids[x.text] > 0)
		empty := x.text == "" && math.IsInf(x.number, -1) && !orScores
		if !name && !empty && !x.isInteger() || orScores && seen[x] {
			return false
		}
		seen[x] = true
	}
	return true
}

// parseTopK parses a line that lists items and their scores.
func (c catalogue) parseTopK(items, scores []cell) (Ranking, error) {
	ids := make([]int32, len(items))
	for i, item := range items {
		if math.IsInf(scores[i].number, -1) {
			continue
		}
		if ids[i] = c.id(item); ids[i] < 0 {
			return Ranking{}, fmt.Errorf("%w %.40q", errUnknownItem, item)
		}
	}
	r, err := topN(ids, scores, len(ids))
	sorted := slices.Sorted(slices.Values(r.Items))
	if len(slices.Compact(sorted)) < len(r.Items) {
		return r, errDuplicate
	}
	return r, err
}

var (
	errUnknownItem = errors.New("the schema has no item")
	errDuplicate   = errors.New("an item appears twice")
)

// exactFloat32 is the limit below which float32 represents every integer exactly. A larger item
// number in a .npy file may have been rounded.
const exactFloat32 = 1 << 24

// id returns the id of an item, or -1 if the item is unknown.
func (c catalogue) id(item cell) int32 {
	switch id, listed := c.ids[item.text]; {
	case listed:
		return id
	case !item.isInteger() || item.text == "" && item.number >= exactFloat32:
		return -1
	case len(c.ids) > 0:
		return cmp.Or(c.ids[strconv.FormatFloat(item.number, 'f', 0, 64)], -1)
	case item.number < c.Min || item.number > c.Max:
		return -1
	}
	return int32(item.number)
}

// parseDense parses a line that has one score for every id.
func (c catalogue) parseDense(scores []cell) (Ranking, error) {
	scores = scores[int(c.Min):]
	ids := make([]int32, len(scores))
	for i := range ids {
		ids[i] = int32(c.Min) + int32(i)
	}
	return topN(ids, scores, maxRanked)
}

// topN returns the n ids with the highest scores, or all of them if there are fewer.
func topN(ids []int32, scores []cell, n int) (r Ranking, _ error) {
	r = Ranking{make([]int32, 0, n+1), make([]float32, 0, n+1)}
	for i, c := range scores {
		z, at := float32(c.number), len(r.Scores)
		switch {
		case math.IsNaN(c.number) || z > math.MaxFloat32:
			return r, fmt.Errorf("score %.20q is not a finite number", c)
		case z < -math.MaxFloat32:
			continue
		}
		for at > 0 && z > r.Scores[at-1] {
			at--
		}
		kept := min(len(r.Items)+1, n)
		r.Items = slices.Insert(r.Items, at, ids[i])[:kept]
		r.Scores = slices.Insert(r.Scores, at, z)[:kept]
	}
	if len(r.Items) == 0 {
		return r, errors.New("no item has a score")
	}
	return r, nil
}

// hint returns advice on how to fix an error in a row.
func (c catalogue) hint(err error) string {
	switch {
	case errors.Is(err, errDuplicate):
		return "write each item once; pad a shorter list with the score -inf"
	case !errors.Is(err, errUnknownItem):
		return "give each row at least one finite score, and give omitted items the score -inf"
	case len(c.ids) > 0:
		return fmt.Sprintf("write a CSV file with the item names of label %s, such as %.40q, instead "+
			"of indices; give the score -inf to items that the label does not list", c.Name, c.Categories[0])
	}
	return fmt.Sprintf("write the item numbers of label %s (%d to %d), not the model's own indices; "+
		"before selecting the top k, give the score -inf to padding and to items outside this range",
		c.Name, int(c.Min),
		int(c.Max))
}
