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
	DataSettings = dataset.DataSettings
	Dataset      = dataset.Dataset
	Loader       = dataset.Loader
)

// DataSets calls [dataset.DataSets].
func DataSets() []string { return dataset.DataSets() }

// Partition calls [partition.Rows].
func Partition(rows []schemas.Row, groups []int, nodes int, seed uint64) [][]schemas.Row {
	return partition.Rows(rows, groups, nodes, seed)
}

// Aliases for types in package federation, which runs a federation in one process.
type (
	Federation       = federation.Federation
	FederationConfig = federation.FederationConfig
	LeaderKill       = federation.LeaderKill
	Network          = federation.Network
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
	Compared       = demo.Compared
	CurvePoint     = demo.CurvePoint
	DemoAudit      = demo.DemoAudit
	DemoConfig     = demo.DemoConfig
	DemoFailover   = demo.DemoFailover
	DemoMetrics    = demo.DemoMetrics
	DemoModel      = demo.DemoModel
	DemoPrediction = demo.DemoPrediction
	DemoProgress   = demo.DemoProgress
	DemoResult     = demo.DemoResult
	DemoVariant    = demo.DemoVariant
	Latency        = demo.Latency
	Score          = demo.Score
	SentPoint      = demo.SentPoint
	Validated      = demo.Validated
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
