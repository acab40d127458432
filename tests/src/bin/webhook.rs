//! A webhook for scripts. It prints its URL and takes every row. After a line on standard input it
//! prints `refusing` and refuses every row. It ends with its standard input.

use tests::cluster::Webhook;

fn main() -> std::io::Result<()> {
    let webhook = Webhook::start();
    println!("{}", webhook.url());
    for line in std::io::stdin().lines() {
        line?;
        webhook.refuse(true);
        println!("refusing");
    }
    Ok(())
}
