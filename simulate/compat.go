package simulate

import (
	"context"
	"io"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/dataset"
	"choir.example/simulate/demo"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// This file re-exports names from other packages for backward compatibility. New code should use
// the packages that define them.

// Aliases for types in package dataset.
type (
	// DataSettings is an alias for [choir.example/simulate/dataset.DataSettings].
	DataSettings = dataset.DataSettings
	// Dataset is an alias for [choir.example/simulate/dataset.Dataset].
	Dataset = dataset.Dataset
	// Loader is an alias for [choir.example/simulate/dataset.Loader].
	Loader = dataset.Loader
)

// DataSets calls [dataset.DataSets].
func DataSets() []string { return dataset.DataSets() }

// Partition calls [partition.Rows].
func Partition(rows []schemas.Row, groups []int, nodes int, seed uint64) [][]schemas.Row {
	return partition.Rows(rows, groups, nodes, seed)
}

// Aliases for types in package federation, which runs a federation in one process.
type (
	// Federation is an alias for [choir.example/simulate/federation.Federation].
	Federation = federation.Federation
	// FederationConfig is an alias for [choir.example/simulate/federation.FederationConfig].
	FederationConfig = federation.FederationConfig
	// LeaderKill is an alias for [choir.example/simulate/federation.LeaderKill].
	LeaderKill = federation.LeaderKill
	// Network is an alias for [choir.example/simulate/federation.Network].
	Network = federation.Network
)

// ErrFederation is an alias for [federation.ErrFederation].
var ErrFederation = federation.ErrFederation

// Start calls [federation.Start].
func Start(ctx context.Context, cfg FederationConfig) (*Federation, error) {
	return federation.Start(ctx, cfg)
}

// NewNetwork calls [federation.NewNetwork].
func NewNetwork() *Network { return federation.NewNetwork() }

// NewMemoryNetwork calls [federation.NewMemoryNetwork].
func NewMemoryNetwork() *Network { return federation.NewMemoryNetwork() }

// NewLeaderKill calls [federation.NewLeaderKill].
func NewLeaderKill(job string, round uint64, network *Network, now func() time.Time) *LeaderKill {
	return federation.NewLeaderKill(job, round, network, now)
}

// CoordinatorName calls [federation.CoordinatorName].
func CoordinatorName(i int) string { return federation.CoordinatorName(i) }

// NodeName calls [federation.NodeName].
func NodeName(i int) string { return federation.NodeName(i) }

// PurchaseJob calls [federation.PurchaseJob].
func PurchaseJob(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec {
	return federation.PurchaseJob(schema, nodes, rounds, seed)
}

// Aliases for types in package demo.
type (
	// Compared is an alias for [choir.example/simulate/demo.Compared].
	Compared = demo.Compared
	// CurvePoint is an alias for [choir.example/simulate/demo.CurvePoint].
	CurvePoint = demo.CurvePoint
	// DemoAudit is an alias for [choir.example/simulate/demo.DemoAudit].
	DemoAudit = demo.DemoAudit
	// DemoConfig is an alias for [choir.example/simulate/demo.DemoConfig].
	DemoConfig = demo.DemoConfig
	// DemoFailover is an alias for [choir.example/simulate/demo.DemoFailover].
	DemoFailover = demo.DemoFailover
	// DemoMetrics is an alias for [choir.example/simulate/demo.DemoMetrics].
	DemoMetrics = demo.DemoMetrics
	// DemoModel is an alias for [choir.example/simulate/demo.DemoModel].
	DemoModel = demo.DemoModel
	// DemoPrediction is an alias for [choir.example/simulate/demo.DemoPrediction].
	DemoPrediction = demo.DemoPrediction
	// DemoProgress is an alias for [choir.example/simulate/demo.DemoProgress].
	DemoProgress = demo.DemoProgress
	// DemoResult is an alias for [choir.example/simulate/demo.DemoResult].
	DemoResult = demo.DemoResult
	// DemoVariant is an alias for [choir.example/simulate/demo.DemoVariant].
	DemoVariant = demo.DemoVariant
	// Latency is an alias for [choir.example/simulate/demo.Latency].
	Latency = demo.Latency
	// Score is an alias for [choir.example/simulate/demo.Score].
	Score = demo.Score
	// SentPoint is an alias for [choir.example/simulate/demo.SentPoint].
	SentPoint = demo.SentPoint
	// Validated is an alias for [choir.example/simulate/demo.Validated].
	Validated = demo.Validated
)

// Demo calls [demo.Run].
func Demo(ctx context.Context, cfg DemoConfig) (*DemoResult, error) { return demo.Run(ctx, cfg) }

// WriteReport calls [demo.WriteReport].
func WriteReport(w io.Writer, r *DemoResult) error { return demo.WriteReport(w, r) }

// Measure calls [demo.Measure].
func Measure(m *model.Model, rows []schemas.Row) Score { return demo.Measure(m, rows) }

// Baseline calls [demo.Baseline].
func Baseline(
	ctx context.Context, spec *choirv1.JobSpec, schema *schemas.Schema, rows []schemas.Row,
	name string,
) (*model.Model, error) {
	return demo.Baseline(ctx, spec, schema, rows, name)
}

// Baselines calls [demo.Baselines].
func Baselines(
	ctx context.Context, spec *choirv1.JobSpec, schema *schemas.Schema, parts []datasets.Parts,
) (local, central Compared, err error) {
	return demo.Baselines(ctx, spec, schema, parts)
}

// UsualRounds is the former name of DefaultRounds.
//
// Deprecated: Use [DefaultRounds].
const UsualRounds = DefaultRounds
