package baseline

import choirv1 "choir.example/proto/choir/v1"

// Backtest is the stored form of a choirv1.Backtest. The zero value means that there is none.
type Backtest struct {
	Metric                string
	Value, Baseline, Rows int64
	From                  string `json:",omitempty"`

	Verdict                             string `json:",omitempty"`
	AveragePrecision, BaselinePrecision int64  `json:",omitempty"`
	OffsetRemoved, OnNodes, Worse       bool   `json:",omitempty"`
}

// BacktestOf converts a message, which may be nil.
func BacktestOf(m *choirv1.Backtest) Backtest {
	return Backtest{m.GetMetric(), m.GetValue(), m.GetBaseline(), m.GetRows(), m.GetFrom(),
		m.GetVerdict(), m.GetAveragePrecision(), m.GetBaselinePrecision(), m.GetOffsetRemoved(),
		m.GetOnNodes(), m.GetWorse()}
}

// Legacy returns the backtest without the fields that need protocol.Scorecards or later.
func (b Backtest) Legacy() Backtest {
	b.Verdict, b.AveragePrecision, b.BaselinePrecision = "", 0, 0
	b.Worse = false
	return b
}

// Message is the inverse of BacktestOf.
func (b Backtest) Message() *choirv1.Backtest {
	if b == (Backtest{}) {
		return nil
	}
	return &choirv1.Backtest{Metric: b.Metric, Value: b.Value, Baseline: b.Baseline, Rows: b.Rows,
		From: b.From, Verdict: b.Verdict, AveragePrecision: b.AveragePrecision,
		BaselinePrecision: b.BaselinePrecision, OffsetRemoved: b.OffsetRemoved, OnNodes: b.OnNodes,
		Worse: b.Worse}
}
