target/release/node: Cargo.toml src/main.rs
	cargo build --quiet --release --target-dir target
