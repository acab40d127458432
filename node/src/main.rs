//! The program `cortado-node`.

fn main() -> std::process::ExitCode {
    cortado_node::main()
}
