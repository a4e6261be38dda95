package inference

import (
	"fmt"

	"choir.example/internal/predict/predictor"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// maxParts limits the objects, fields and top-level list entries of a request. A part can take two
// bytes in a body and hundreds in memory, so parts are counted before they are decoded. The limit
// leaves room for the most inputs and outputs, each with parameters. Tensor values do not count.
const maxParts = 16 * predictor.MaxInputs

func tooManyParts(limit int) error {
	return fmt.Errorf("the request has more than %d objects, fields and list entries", limit)
}

// checkParts returns an error if a JSON body has more parts than the limit. It leaves syntax errors
// to the decoder.
func checkParts(body []byte, limit int) error {
	if len(body) <= limit {
		return nil
	}
	var parts, depth int
	inString := false
	for i := 0; i < len(body); i++ {
		switch b := body[i]; {
		case b == '"':
			inString = !inString
		case inString:
			if b == '\\' {
				i++
			}
		case b == '{':
			parts++
			depth++
		case b == '[':
			depth++
		case b == '}' || b == ']':
			depth--
		case b == ':' || b == ',' && depth == 2:
			parts++
		}
	}
	if parts > limit {
		return fmt.Errorf("body: %w", tooManyParts(limit))
	}
	return nil
}

// boundedCodec counts the top-level fields of a gRPC message before it decodes the message.
type boundedCodec struct{ encoding.CodecV2 }

func (c boundedCodec) Unmarshal(data mem.BufferSlice, into any) error {
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	rest := whole.ReadOnlyData()
	for parts := 0; len(rest) > 0; parts++ {
		if parts == maxParts {
			return tooManyParts(maxParts)
		}
		_, _, size := protowire.ConsumeField(rest)
		if size < 0 {
			return protowire.ParseError(size)
		}
		rest = rest[size:]
	}
	return c.CodecV2.Unmarshal(mem.BufferSlice{whole}, into)
}
