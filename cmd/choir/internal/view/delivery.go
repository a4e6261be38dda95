package view

import choirv1 "choir.example/proto/choir/v1"

// Delivery describes which release of a model a node serves, and which release it should serve.
type Delivery struct {
	Model   string  `json:"model"`
	Version *uint64 `json:"version"` // 0 means none; null means not reported
	// the node has verified Version, but may serve an older release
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
