package simulate

import (
	"context"
	"time"

	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/dataset"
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
