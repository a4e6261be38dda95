package scoring

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/predict/forecast"
)

// Forecast is a node's reply to /v2/models/NAME/forecast. Clients depend on its JSON encoding.
type Forecast struct {
	Model   string   `json:"model_name"`
	Version string   `json:"model_version"`
	Answer  string   `json:"answer"` // "shared" or "personal"
	Steps   []string `json:"steps"`  // their dates, in the shop's time zone
	Series  []Series `json:"series"`

	// Weights are those of the node's mix. They are nil for the shared answer.
	Weights *forecast.Weights `json:"weights,omitempty"`

	Refused  []Refusal `json:"refused,omitempty"`
	Warnings []string  `json:"warnings,omitempty"`
}

// Refusal says why an item has no forecast.
type Refusal struct {
	ID    map[string]string `json:"id"` // by column
	Error string            `json:"error"`
}

// Series holds one item's forecasts, parallel to Forecast.Steps.
type Series struct {
	ID    map[string]string `json:"id"` // by column
	Value []float32         `json:"value"`
	// Low and High are the prediction intervals.
	Low  []float32 `json:"window_low,omitempty"`
	High []float32 `json:"window_high,omitempty"`
	// Expected is the sum of the values, and Stock lasts all steps with the requested probability.
	// Both are nil unless the request has a cover.
	Expected *float32 `json:"expected,omitempty"`
	Stock    *float32 `json:"stock,omitempty"`
}

// ParseCover parses the probability that a stock lasts, such as 0.9 or 90%. Its error continues the
// name of the parameter.
func ParseCover(text string) (float64, error) {
	number, isPercent := strings.CutSuffix(strings.TrimSpace(text), "%")
	p, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if isPercent {
		p /= 100
	}
	if err != nil || !(p > 0 && p < 1) {
		return 0, fmt.Errorf("is %.40q; expected a probability above 0 and below 1, such as 0.9 or 90%%",
			text)
	}
	return p, nil
}

// Add appends one row of a regression's predictions.
func (s *Series) Add(a Predictions, row int) {
	for _, t := range a.Outputs {
		switch t.Name {
		case "value":
			s.Value = append(s.Value, float32(t.Numbers[row]))
		case "window":
			s.Low = append(s.Low, float32(t.Numbers[2*row]))
			s.High = append(s.High, float32(t.Numbers[2*row+1]))
		}
	}
}

// Has reports whether each series has a value for each of n steps.
func (f *Forecast) Has(n int) bool {
	return len(f.Steps) == n &&
		!slices.ContainsFunc(f.Series, func(s Series) bool { return len(s.Value) != n })
}
