package kafkaapi

import (
	"bytes"
	"compress/gzip"
	"errors"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// MaxRecordBytes is just below the largest request that Kafka accepts by default.
const MaxRecordBytes = 99 << 20

// IsTooLarge reports whether a record or its batch exceeds a limit. A topic's limit applies after compression.
func IsTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// BestGzip selects the highest gzip level.
func BestGzip() kgo.Opt {
	return kgo.ProducerBatchCompression(kgo.GzipCompression().WithLevel(gzip.BestCompression))
}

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
