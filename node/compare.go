package node

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"choir.example/internal/eval/nodesample"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
)

// ComparisonSample returns a served model and the node's rows for choir node compare. Its result
// is not a stable API, and must stay on this machine.
func (c *Controller) ComparisonSample(
	ctx context.Context, name string,
) (*nodesample.Sample, error) {
	resp, err := c.send(ctx, http.MethodGet, "/v1/comparison?model="+url.QueryEscape(name), nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return nodesample.Read(resp.Body)
}

// handleComparison handles GET /v1/comparison. Only the control socket may serve it.
func (n *Node) handleComparison(w http.ResponseWriter, r *http.Request) {
	// Write fails only if the command has gone.
	_ = nodesample.Write(w,
		func(add func(nodesample.Split, nodesample.Rows) error) (nodesample.Header, error) {
			return n.comparisonSample(r.Context(), r.FormValue("model"), add)
		})
}

func (n *Node) comparisonSample(
	ctx context.Context, name string, add func(nodesample.Split, nodesample.Rows) error,
) (nodesample.Header, error) {
	var m *model.Model
	var version uint64
	if n.server != nil {
		m, version = n.server.Model(name)
	}
	if m == nil {
		return nodesample.Header{}, fmt.Errorf("node %s does not serve model %s", n.id.Name, name)
	}
	n.live.CatchUp(ctx, name)
	h, err := n.evaluator.Sample(ctx, m, n.live.ReleaseMark(name, version), n.live.Record(name),
		func(split nodesample.Split, batch nodesample.Rows) error {
			if split == nodesample.Test && vectors.NeedsEncoder(m.Schema) {
				if _, err := n.encoders.EncodeRows(m.Schema, batch.Rows); err != nil {
					return err
				}
			}
			return add(split, batch)
		})
	h.Node, h.Version = n.id.Name, version
	return h, err
}
