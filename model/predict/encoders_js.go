package predict

import "choir.example/model/internal/data"

// openEncoder refuses. Web pages do without encoders, which would make them much larger.
func openEncoder(c *data.Column, _ []byte) (textEncoder, error) {
	return nil, data.NoEncoder(c, "a web page")
}
