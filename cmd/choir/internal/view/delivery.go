package view

import choirv1 "choir.example/proto/choir/v1"

// Delivery says which release of a model a node serves, and which one it should serve.
type Delivery struct {
	Model        string  `json:"model"`
	Version      *uint64 `json:"version"`       // 0: none; null: not reported
	VerifiedOnly bool    `json:"verified_only"` // it may serve an older release
	Due          uint64  `json:"due,omitempty"` // release that is meant for it
	State        string  `json:"state"`
	Reason       string  `json:"reason,omitempty"`
}

// NewDelivery converts what a coordinator reports about a node and a model.
func NewDelivery(u *choirv1.Uptake) Delivery {
	v := Delivery{u.Model, &u.Version, u.VerifiedOnly, u.Due, u.State, u.Reason}
	if u.Unreported {
		v.Version = nil
	}
	return v
}
