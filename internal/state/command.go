package state

import (
	"bytes"
	"fmt"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// MaxCommand is the maximum size of an encoded command in bytes. Log entries carry decisions and
// digests, never model weights.
const MaxCommand = 64 << 10

// commandVersion is the version of the command format. It has never changed.
const commandVersion = 1

// Encode sets the command's version and encodes it for the Raft log.
func Encode(c *choirv1.Command) ([]byte, error) {
	c.Version = commandVersion
	b, err := canonical(c)
	if err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	if len(b) > MaxCommand {
		return nil, fmt.Errorf("encode command: it has %d bytes, but the limit is %d", len(b), MaxCommand)
	}
	return b, nil
}

// canonical returns the only encoding of a command that DecodeCommand accepts.
func canonical(c *choirv1.Command) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(c)
}

// DecodeCommand decodes the output of [Encode]. It rejects an unsupported version, an unknown
// field, a missing body and any non-canonical encoding. It does not wrap errors from the protobuf
// package, because their texts may differ between builds and every replica must return the same
// error.
func DecodeCommand(b []byte) (*choirv1.Command, error) {
	c := &choirv1.Command{}
	switch {
	case len(b) > MaxCommand:
		return nil, fmt.Errorf("%w: it has %d bytes, but the limit is %d", ErrFormat, len(b), MaxCommand)
	case proto.Unmarshal(b, c) != nil:
		return nil, fmt.Errorf("%w: malformed protobuf", ErrFormat)
	case c.Version > commandVersion:
		return nil, fmt.Errorf("%w: version is %d; expected %d: %w", ErrFormat, c.Version, commandVersion,
			ErrNewer)
	case c.Version != commandVersion:
		return nil, fmt.Errorf("%w: version is %d; expected %d", ErrFormat, c.Version, commandVersion)
	case hasUnknown(c.ProtoReflect()) || writtenByNewer(c):
		return nil, fmt.Errorf("%w: unknown field: %w", ErrFormat, ErrNewer)
	case c.Body == nil:
		return nil, fmt.Errorf("%w: the body is missing", ErrFormat)
	}
	if again, err := canonical(c); err != nil || !bytes.Equal(again, b) {
		return nil, fmt.Errorf("%w: the encoding is not canonical", ErrFormat)
	}
	return c, nil
}

// hasUnknown reports whether a message, or any message inside it, has unknown fields.
func hasUnknown(m protoreflect.Message) bool {
	if len(m.GetUnknown()) > 0 {
		return true
	}
	found := false
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				found = found || hasUnknown(v.List().Get(i).Message())
			}
		default:
			found = hasUnknown(v.Message())
		}
		return !found
	})
	return found
}
