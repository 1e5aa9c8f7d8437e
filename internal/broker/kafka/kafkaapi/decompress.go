package kafkaapi

import (
	"io"

	"github.com/twmb/franz-go/pkg/kgo"
)

// BoundedDecompressor decompresses the batches of one fetch, and fails once it has returned BytesLeft. The client then
// keeps the batches before the failure, as it does if a response ends within a batch.
type BoundedDecompressor struct {
	Decompressor kgo.Decompressor
	BytesLeft    int
}

// Decompress implements kgo.Decompressor.
func (d *BoundedDecompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.BytesLeft <= 0 {
		return nil, io.ErrShortBuffer
	}

	batch, err := d.Decompressor.Decompress(src, codec)
	d.BytesLeft -= len(batch)
	return batch, err
}
