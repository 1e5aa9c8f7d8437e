package kafkaapi

import (
	"bytes"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BestZstd compresses as well as the producer of a record may have. The client's own zstd finds no repetition beyond
// 64 KiB. It is slow, and meant for a record that is otherwise too large.
func BestZstd() kgo.Opt { return kgo.WithCompressor(bestZstd{}) }

type bestZstd struct{}

func (bestZstd) Compress(dst *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return src, kgo.CodecNone
	}
	defer encoder.Close()
	return encoder.EncodeAll(src, dst.Bytes()), kgo.CodecZstd
}
