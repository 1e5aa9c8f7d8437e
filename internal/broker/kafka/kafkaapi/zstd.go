package kafkaapi

import (
	"bytes"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
)

// BestZstd selects the highest zstd level, so that a republished record compresses as well as it may have for its first
// producer. The zstd codec of franz-go finds no repetition beyond 64 KiB. BestZstd is slow, and meant for a record that
// is otherwise too large.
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
