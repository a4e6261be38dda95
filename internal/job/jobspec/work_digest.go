package jobspec

import (
	"crypto/sha256"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/encoding/canon"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// WorkDigest hashes everything in a task that determines a node's update, except for fields that
// differ between nodes. The digest is the same whether the task contains the full schema or only
// its blob ID.
//
// In a masked round, each node signs its public keys together with this digest. A node that was
// sent a different task from its peers therefore fails to verify their signatures.
func WorkDigest(t *choirv1.Task) [32]byte {
	var w canon.Writer
	w.String("choir/work/v1")
	w.String(t.GetCluster())
	w.String(t.GetKey().GetJob())
	w.Uint(t.GetKey().GetRound())
	w.Uint(uint64(t.GetKey().GetAttempt()))
	w.Int(int64(t.GetKind()))
	w.Bytes(t.GetPlan())
	w.Bytes(workOf(t.GetJob()))
	w.Uint(t.GetSeed())
	w.Bytes(t.GetModel())
	w.Uint(uint64(len(t.GetCandidates())))
	for _, id := range t.GetCandidates() {
		w.Bytes(id)
	}
	w.Bytes(t.GetStatistics())
	w.Bytes(t.GetStrategyState())
	w.Uint(uint64(len(t.GetSteps())))
	for _, step := range t.GetSteps() {
		w.Int(int64(step))
	}
	if t.GetDay() != 0 {
		w.Int(t.GetDay())
	}
	if t.GetBegan() != 0 || t.GetTrainWindow() != nil || t.GetJudgeWindow() != nil {
		w.Uint(t.GetBegan())
		for _, window := range []*choirv1.RowWindow{t.GetTrainWindow(), t.GetJudgeWindow()} {
			w.Int(window.GetAtMs())
			w.Uint(uint64(window.GetNewestPpm()))
		}
	}
	for _, i := range t.GetReviewed() {
		w.Uint(uint64(i))
	}
	if t.GetAgainstServed() {
		w.String("served")
	}
	if t.GetBaselineCounts() {
		w.String("baseline")
	}
	if t.GetScorecards() {
		w.String("scorecards")
	}
	if t.GetBacktest() {
		w.String("backtest")
	}
	if t.GetNodeProtocol() > 0 {
		w.String("protocol")
		w.Uint(uint64(t.GetNodeProtocol()))
	}
	if len(t.GetTilesId()) > 0 {
		w.String("tiles")
		w.Bytes(t.GetTilesId())
	}
	return sha256.Sum256(w.Buf)
}

// workOf encodes a job specification for WorkDigest. It replaces the schema with the schema's
// digest.
func workOf(spec *choirv1.JobSpec) []byte {
	if spec == nil {
		return nil
	}
	spec = proto.CloneOf(spec)
	if !IsOutline(spec) {
		id := blob.ID(spec.Schema)
		spec.SchemaBlob = id[:]
	}
	// Exclude keep_models from the digest, because an operator may change it during a round.
	spec.Schema, spec.KeepModels = nil, 0
	// Marshal fails only on a string that is not UTF-8, which a decoded message cannot contain.
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(spec)
	return b
}
