package job

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"regexp"
	"slices"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
)

// Backtest is a metric that `choir try` measured on rows later than those that it trained on. It is
// sent beside the job's specification, so it changes neither the job nor its terms.
type Backtest struct {
	Metric   string  `yaml:"metric"`   // key of the metric, such as auc or rmse
	Value    float64 `yaml:"value"`    // value of the metric for the model as nodes serve it
	Baseline float64 `yaml:"baseline"` // the baseline's value on the same rows
	Rows     int64   `yaml:"rows"`     // number of later rows or baskets
	From     Date    `yaml:"from"`     // date of the first of these rows, such as 2026-05-01
	// whether the model beats the baseline: better, not_better or too_few_rows. Without it, the
	// backtest raises no alert
	Verdict string `yaml:"verdict"`
	// true if the model is clearly worse than the baseline, which makes the alert critical. The
	// verdict must then be not_better
	Worse bool `yaml:"worse"`
	// the model's average precision, for a rare boolean label
	AveragePrecision float64 `yaml:"average_precision"`
	// the baseline's average precision on the same rows
	BaselinePrecision float64 `yaml:"baseline_precision"`
	// digest of the schema's label and inputs. If it is set and no longer matches the schema, the
	// backtest is not sent
	Inputs string `yaml:"inputs"`
}

// InputsDigest returns the value of Backtest.Inputs for a schema. It covers which columns a model
// reads and predicts and how they are derived, but not their order, ranges or categories.
func InputsDigest(s *schemas.Schema) string {
	var columns []string
	for _, c := range s.WithoutKeys().Columns {
		if c.Feature() || c.Kind == schemas.Time {
			columns = append(columns, fmt.Sprintf("%q %q %t", []string{c.Name, string(c.Kind), c.Of, c.By,
				c.Part, c.Since, c.Duration}, slices.Sorted(slices.Values(c.OneOf)), c.Filled))
		}
	}
	if s.Problem().UsesLog() {
		columns = append(columns, "baskets")
	}
	if s.History != nil {
		horizon, step := schemas.HorizonAndStep(s.History)
		columns = append(columns, fmt.Sprint("history ", horizon, step))
	}
	h := s.History
	if s.Problem() == schemas.Totals {
		columns = append(columns,
			fmt.Sprintf("totals %q %q", h.By[0], slices.Sorted(slices.Values(h.Plans))))
	}
	slices.Sort(columns)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %q", s.Label, schemas.LabelDelay(s), columns))
	return hex.EncodeToString(sum[:4])
}

// Stale reports whether the backtest was measured with another label or other inputs than those of
// the job's schema, which may be nil.
func (b Backtest) Stale(s *schemas.Schema) bool {
	return b.Inputs != "" && (s == nil || b.Inputs != InputsDigest(s))
}

// Date is a day such as 2026-05-01. Unlike a string, it needs no quotes in YAML.
type Date string

// UnmarshalText implements encoding.TextUnmarshaler. CheckBacktest validates the text.
func (d *Date) UnmarshalText(text []byte) error {
	*d = Date(text)
	return nil
}

// maxBacktestValue is the largest metric that safely fits an int64 in millionths.
const maxBacktestValue = 1e12

// Message validates the backtest and converts it for a submission. It returns nil if the job file
// has no backtest, or if a value is too large to send.
func (b Backtest) Message() (*choirv1.Backtest, error) {
	if b == (Backtest{}) {
		return nil, nil
	}
	m := &choirv1.Backtest{Metric: b.Metric, Rows: b.Rows, From: string(b.From), Verdict: b.Verdict,
		Worse:             b.Worse,
		AveragePrecision:  toMillionths(b.AveragePrecision),
		BaselinePrecision: toMillionths(b.BaselinePrecision)}
	if err := CheckBacktest(m); err != nil {
		return nil, err
	}
	if max(math.Abs(b.Value), math.Abs(b.Baseline)) > maxBacktestValue {
		return nil, nil
	}
	m.Value, m.Baseline = toMillionths(b.Value), toMillionths(b.Baseline)
	return m, nil
}

func toMillionths(x float64) int64 { return int64(math.Round(x * 1e6)) }

var metricKey = regexp.MustCompile(`^[a-z][a-z0-9_@]{0,31}$`)

// CheckBacktest returns an error if a submitted backtest is malformed. m may be nil.
func CheckBacktest(m *choirv1.Backtest) error {
	if m == nil {
		return nil
	}
	switch _, err := time.Parse(time.DateOnly, m.From); {
	case !metricKey.MatchString(m.Metric):
		return setting.Errorf("backtest.metric", " is %.40q; expected a key such as auc", m.Metric)
	case m.Rows < 1:
		return setting.Errorf("backtest.rows", " is %d; expected at least 1", m.Rows)
	case m.From != "" && err != nil:
		return setting.Errorf("backtest.from", " is %.40q; expected a date such as 2026-05-01", m.From)
	case !slices.Contains([]string{"", "better", "not_better", "too_few_rows"}, m.Verdict):
		return setting.Errorf("backtest.verdict",
			" is %.40q; expected better, not_better or too_few_rows", m.Verdict)
	case m.Worse && m.Verdict != "not_better":
		return setting.Errorf("backtest.worse", " needs the verdict not_better")
	case m.AveragePrecision < 0 || m.AveragePrecision > 1e6:
		return setting.Errorf("backtest.average_precision", " must be between 0 and 1")
	case m.BaselinePrecision < 0 || m.BaselinePrecision > 1e6:
		return setting.Errorf("backtest.baseline_precision", " must be between 0 and 1")
	}
	return nil
}
