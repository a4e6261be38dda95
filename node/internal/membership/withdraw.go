package membership

import (
	"context"
	"errors"
	"fmt"

	"choir.example/privacy/audit"
)

// Withdraw tells the coordinators that the node is leaving the federation. It tries each
// coordinator in turn and returns the first valid receipt. It presents no client certificate,
// because coordinators reject the node's certificate once the withdrawal is in the audit log.
func (m *Member) Withdraw(ctx context.Context) (receipt []byte, failed error) {
	w := &audit.Withdrawn{Cluster: m.id.Root.Subject.CommonName, Node: m.id.Name,
		TimeMS: m.deps.Now().UnixMilli()}
	w.Sign(m.id.Key)
	for _, address := range m.client.Addresses() {
		proof, err := m.client.WithdrawAt(ctx, address, w)
		if err == nil {
			receipt, err = m.id.ReceiptOf(proof, m.deps.Now())
		}
		if err == nil {
			return receipt, nil
		}
		failed = errors.Join(failed, fmt.Errorf("%s: %w", address, err))
	}
	return nil, failed
}
