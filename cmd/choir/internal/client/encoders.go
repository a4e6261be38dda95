package client

import (
	"context"
	"errors"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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
		stored, err = rpc.PutEncoder(ctx, choirv1.NewEncodersClient(conn), e.Blob, file, progress)
		return err
	})
	if status.Code(err) == codes.Unimplemented {
		return false, usererr.WithHint(errors.New("the coordinators run an older version of choir that "+
			"does not support encoders"),
			"upgrade all coordinators")
	}
	return stored, Explain(err)
}
