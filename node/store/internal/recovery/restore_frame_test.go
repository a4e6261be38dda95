package recovery

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"testing"
)

func TestOnlyASchemaMayExceedTheFrameSize(t *testing.T) {
	const size = maxFrame + 1
	frame := append(binary.AppendUvarint([]byte{frameSchema}, size), make([]byte, size)...)
	var body []byte
	read := func(b []byte) error {
		_, err := readFrame(bufio.NewReader(bytes.NewReader(b)), &body)
		return err
	}
	if err := read(frame); err != nil || len(body) != size {
		t.Errorf("read %d bytes of a schema: %v", len(body), err)
	}
	if read(frame[:100]) == nil {
		t.Error("a truncated schema was accepted")
	}
	frame[0] = frameBlock
	if read(frame) == nil {
		t.Error("an oversized block was accepted")
	}
}
