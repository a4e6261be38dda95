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

// These names were exported by this package before it was divided, and remain for programs that use
// them. New code should use the packages that define them.

// Data sets.
type (
	DataSettings = dataset.DataSettings
	Dataset      = dataset.Dataset
	Loader       = dataset.Loader
)

// DataSets is dataset.DataSets.
func DataSets() []string { return dataset.DataSets() }

// Partition is partition.Rows.
func Partition(rows []schemas.Row, groups []int, nodes int, seed uint64) [][]schemas.Row {
	return partition.Rows(rows, groups, nodes, seed)
}

// Federations in one process.
type (
	Federation       = federation.Federation
	FederationConfig = federation.FederationConfig
	LeaderKill       = federation.LeaderKill
	Network          = federation.Network
)

// ErrFederation is federation.ErrFederation.
var ErrFederation = federation.ErrFederation

// Start is federation.Start.
func Start(ctx context.Context, cfg FederationConfig) (*Federation, error) {
	return federation.Start(ctx, cfg)
}

// NewNetwork is federation.NewNetwork.
func NewNetwork() *Network { return federation.NewNetwork() }

// NewMemoryNetwork is federation.NewMemoryNetwork.
func NewMemoryNetwork() *Network { return federation.NewMemoryNetwork() }

// NewLeaderKill is federation.NewLeaderKill.
func NewLeaderKill(job string, round uint64, network *Network, now func() time.Time) *LeaderKill {
	return federation.NewLeaderKill(job, round, network, now)
}

// CoordinatorName is federation.CoordinatorName.
func CoordinatorName(i int) string { return federation.CoordinatorName(i) }

// NodeName is federation.NodeName.
func NodeName(i int) string { return federation.NodeName(i) }

// PurchaseJob is federation.PurchaseJob.
func PurchaseJob(schema *schemas.Schema, nodes int, rounds, seed uint64) *choirv1.JobSpec {
	return federation.PurchaseJob(schema, nodes, rounds, seed)
}

// The demo.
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

// Demo is demo.Run.
func Demo(ctx context.Context, cfg DemoConfig) (*DemoResult, error) { return demo.Run(ctx, cfg) }

// WriteReport is demo.WriteReport.
func WriteReport(w io.Writer, r *DemoResult) error { return demo.WriteReport(w, r) }

// Measure is demo.Measure.
func Measure(m *model.Model, rows []schemas.Row) Score { return demo.Measure(m, rows) }

// Baseline is demo.Baseline.
func Baseline(
	ctx context.Context, spec *choirv1.JobSpec, schema *schemas.Schema, rows []schemas.Row,
	name string,
) (*model.Model, error) {
	return demo.Baseline(ctx, spec, schema, rows, name)
}

// Baselines is demo.Baselines.
func Baselines(
	ctx context.Context, spec *choirv1.JobSpec, schema *schemas.Schema, parts []datasets.Parts,
) (local, central Compared, err error) {
	return demo.Baselines(ctx, spec, schema, parts)
}

// UsualRounds is an earlier name.
//
// Deprecated: Use [DefaultRounds].
const UsualRounds = DefaultRounds
