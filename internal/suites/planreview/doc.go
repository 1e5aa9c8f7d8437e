// Package planreview holds no code: its test summarizes real plans of Terraform or OpenTofu, on all five brokers.
package planreview
