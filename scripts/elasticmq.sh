#!/usr/bin/env bash
# elasticmq.sh
#
# Prints the directory with the jars of ElasticMQ, an SQS server on which test-full runs some tests. Maven fetches them
# into the user's cache directory on first use.
set -euo pipefail

version=1.6.15
dir=${XDG_CACHE_HOME:-$HOME/.cache}/redeliver/elasticmq-$version

if [ ! -d "$dir" ]; then
	if ! command -v javac >/dev/null || ! command -v mvn >/dev/null; then
		echo "ElasticMQ needs a JDK and Maven on PATH." \
			"Install them: sudo apt-get install default-jdk-headless maven, or brew install maven" >&2
		exit 1
	fi
	echo "fetching ElasticMQ $version into $dir, once" >&2
	mkdir -p "$(dirname "$dir")"
	work=$(mktemp -d "$dir.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	cat >"$work/pom.xml" <<-POM
		<project>
		  <modelVersion>4.0.0</modelVersion>
		  <groupId>test</groupId><artifactId>elasticmq</artifactId><version>0</version>
		  <dependencies>
		    <dependency><groupId>org.elasticmq</groupId><artifactId>elasticmq-rest-sqs_2.13</artifactId><version>$version</version></dependency>
		  </dependencies>
		</project>
	POM
	mvn -q -B -f "$work/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies \
		-DincludeScope=runtime -DoutputDirectory="$work/elasticmq-$version" >&2
	# Another run may have been faster.
	mv "$work/elasticmq-$version" "$(dirname "$dir")" 2>/dev/null || [ -d "$dir" ]
fi
echo "$dir"
