package modelcompress

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/eval"
	"choir.example/model/predict"
)

// Latency is always measured on minTimedRows rows. The measurement then continues until it reaches
// maxTimedRows rows or timeBudget is used up.
const (
	maxTimedRows, minTimedRows = 201, 5
	timeBudget                 = time.Second
)

// latency loads a model from the contents of its file and returns the median time of a single-row
// prediction, including feature extraction. It returns 0 if the model rejects every row.
func latency(file []byte, s *schemas.Schema, rows []schemas.Row) (time.Duration, error) {
	release, err := predict.Load(file)
	if err != nil {
		return 0, err
	}
	var times []time.Duration
	first := time.Now()
	for i := 0; i < minTimedRows || i < maxTimedRows && time.Since(first) < timeBudget; i++ {
		values := request(s, rows[i%len(rows)])
		begun := time.Now()
		if _, err := release.Predict(values, predict.Options{}); err == nil {
			times = append(times, time.Since(begun))
		}
	}
	if len(times) == 0 {
		return 0, nil
	}
	return eval.UpperQuantile(times, .5), nil
}

// request returns the values that a client would send to get a prediction for the given row. A row
// stores some texts and ids only as hashes. For those columns, request uses synthetic values that
// take as long to process as the originals.
func request(s *schemas.Schema, row schemas.Row) map[string]any {
	values := map[string]any{}
	for i := range s.Columns {
		c := &s.Columns[i]
		from, to := s.Place(c.Name)
		if c.Name != s.Label && c.Part == "" && c.Kind != schemas.Key && !math.IsNaN(row[from]) {
			values[c.Name] = requestValue(s, c, row[from:to])
		}
	}
	return values
}

func requestValue(s *schemas.Schema, c *schemas.Column, own []float64) any {
	x := own[0]
	switch c.Kind {
	case schemas.Boolean:
		return x != 0
	case schemas.Category:
		return c.Categories[int(x)]
	case schemas.ID:
		return idOf(c, x)
	case schemas.Time:
		return time.Unix(int64(x), 0).UTC().Format(time.RFC3339)
	case schemas.Image:
		return schemas.ImageText(c, own)
	case schemas.Text:
		if text := textvalue.TextOf(own); text != "" {
			return text
		}
		return syntheticText(c, len(usedIDs(own)))
	case schemas.Sequence:
		at := slices.IndexFunc(s.Columns, func(o schemas.Column) bool { return o.Name == c.Of })
		if at < 0 || !s.Columns[at].Hashed && s.Columns[at].Categories == nil {
			return usedIDs(own)
		}
		names := []string{}
		for _, id := range usedIDs(own) {
			names = append(names, idOf(&s.Columns[at], id))
		}
		return names
	}
	return x
}

func usedIDs(ids []float64) []float64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id float64) bool { return id == 0 })
}

func idOf(c *schemas.Column, id float64) string {
	if id >= 1 && int(id) <= len(c.Categories) {
		return c.Categories[int(id)-1]
	}
	return strconv.Itoa(int(id))
}

// syntheticText returns a text that is tokenised into approximately the given number of ids.
func syntheticText(c *schemas.Column, ids int) string {
	const letters = 4 // letters per word
	each := c.Words
	for n := 3; n <= c.Characters; n++ {
		each += letters + 3 - n
	}
	var words []string
	for i := range max(ids/max(each, 1), 1) {
		words = append(words, "wo"+string(rune('a'+i/26%26))+string(rune('a'+i%26)))
	}
	return strings.Join(words, " ")
}
