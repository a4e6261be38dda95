package job

import (
	"math"
	"regexp"
	"time"

	"choir.example/internal/config/setting"
	choirv1 "choir.example/proto/choir/v1"
)

// Backtest is a metric that `choir try` measured on rows later than those that it trained on. It is
// sent beside the job's specification, so it changes neither the job nor its terms.
type Backtest struct {
	Metric   string  `yaml:"metric"`   // key of the metric, such as auc or rmse
	Value    float64 `yaml:"value"`    // the model's value of the metric
	Baseline float64 `yaml:"baseline"` // the baseline's value on the same rows
	Rows     int64   `yaml:"rows"`     // number of later rows
	From     Date    `yaml:"from"`     // date of the first of these rows, such as 2026-05-01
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
	m := &choirv1.Backtest{Metric: b.Metric, Rows: b.Rows, From: string(b.From)}
	if err := CheckBacktest(m); err != nil {
		return nil, err
	}
	if max(math.Abs(b.Value), math.Abs(b.Baseline)) > maxBacktestValue {
		return nil, nil
	}
	m.Value, m.Baseline = int64(math.Round(b.Value*1e6)), int64(math.Round(b.Baseline*1e6))
	return m, nil
}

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
	}
	return nil
}
