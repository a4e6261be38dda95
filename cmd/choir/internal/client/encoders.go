package client

import (
	"context"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

// SendEncoders uploads the job's text encoders that the coordinators do not have yet. It calls the
// function `file` to read each encoder that must be uploaded.
func (f *Federation) SendEncoders(
	ctx context.Context, spec *choirv1.JobSpec, file func(jobspec.Encoder) ([]byte, error),
	stderr io.Writer,
) error {
	for _, e := range jobspec.Encoders(spec) {
		stored, err := f.putEncoder(ctx, e, nil, nil)
		if err != nil {
			return err
		}
		if stored {
			continue
		}
		body, err := file(e)
		if err != nil {
			return err
		}
		meter := cli.NewMeter(stderr, "upload "+e.Name)
		_, err = f.putEncoder(ctx, e, body, meter.Bytes)
		meter.Finish()
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *Federation) putEncoder(
	ctx context.Context, e jobspec.Encoder, file []byte, progress func(done, total uint64),
) (stored bool, err error) {
	err = (&failoverConn{f}).tryAll(ctx, func(conn *grpc.ClientConn) error {
		defer conn.Close()
		if err := f.checkFloor(ctx, conn); err != nil {
			return err
		}
		stored, err = rpc.PutEncoder(ctx, choirv1.NewEncodersClient(conn), e.Blob, file, progress)
		return err
	})
	return stored, Explain(err)
}
