package transport

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/rpc"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// ReportDestruction sends an encoded audit.RowsDestroyed to one coordinator after another, until
// one has committed it. It uses no Client, because the node's identity no longer exists.
func ReportDestruction(
	ctx context.Context, record, root []byte, addresses []string, dial rpc.Dialer,
	now func() time.Time,
) error {
	trusted, err := x509.ParseCertificate(root)
	if err != nil {
		return err
	}
	send := func(address string) error {
		conn, err := rpc.Dial(address, dial, seal.ClientTLS(nil, trusted, now, "h2", nil))
		if err != nil {
			return err
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(ctx, CallTimeout)
		defer cancel()
		_, err = choirv1.NewMovesClient(conn).Finish(ctx, &choirv1.FinishMoveRequest{Record: record})
		return err
	}
	failed := errors.New("no coordinator has recorded the destruction")
	for _, address := range addresses {
		if err = send(address); err == nil {
			return nil
		}
		failed = errors.Join(failed, fmt.Errorf("%s: %w", address, err))
	}
	return failed
}
