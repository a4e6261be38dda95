package view

import choirv1 "choir.example/proto/choir/v1"

// Delivery describes which release of a model a node serves, and which release it should serve.
type Delivery struct {
	Model   string  `json:"model"`
	Version *uint64 `json:"version"` // the node's release; 0 means none, and null means not reported
	// VerifiedOnly is true if the node reports the newest release that it has verified, instead of
	// the release that it serves. The node may then be serving a release older than Version. Nodes
	// with protected rows report in this way.
	VerifiedOnly bool   `json:"verified_only"`
	Due          uint64 `json:"due,omitempty"` // the release that the node should serve
	State        string `json:"state"`
	Reason       string `json:"reason,omitempty"`
}

// NewDelivery converts a coordinator's report about one node and model to a Delivery.
func NewDelivery(u *choirv1.Uptake) Delivery {
	v := Delivery{u.Model, &u.Version, u.VerifiedOnly, u.Due, u.State, u.Reason}
	if u.Unreported {
		v.Version = nil
	}
	return v
}
