//! A web site for crawls, which notes each request, and may answer with any bytes.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread::Builder;

use tokio::sync::watch;
use tokio::time::Instant;

/// A site on a loopback address of its own. It ends with the process of the test.
pub struct MockSite {
    /// Its origin.
    pub url: String,
    requests: watch::Receiver<Vec<(Instant, String)>>,
}

/// A request to a [`MockSite`].
pub struct MockSiteRequest {
    /// Path and query.
    pub path: String,
    /// The lines of its head, in lower case.
    pub head: String,
    /// Requests for this path before it.
    pub earlier: usize,
    pub stream: TcpStream,
}

impl MockSite {
    /// Serves at `127.0.61.HOST`.
    pub fn start(host: u8, serve: impl Fn(MockSiteRequest) + Send + Sync + 'static) -> Self {
        let listener =
            TcpListener::bind((Ipv4Addr::new(127, 0, 61, host), 0)).expect("a port is free");
        let url = format!("http://{}", listener.local_addr().expect("it is bound"));
        let (noted, requests) = watch::channel(Vec::<(Instant, String)>::new());
        let serve = Arc::new(serve);
        let accept = move |stream: TcpStream| {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = lines.take_while(|it| !it.is_empty()).collect::<Vec<_>>().join("\n");
            let Some(path) = head.split(' ').nth(1).map(str::to_owned) else { return };
            let earlier = noted.borrow().iter().filter(|it| it.1 == path).count();
            noted.send_modify(|all| all.push((Instant::now(), path.clone())));
            let (serve, visit) = (
                Arc::clone(&serve),
                MockSiteRequest { path, head: head.to_lowercase(), earlier, stream },
            );
            Builder::new().spawn(move || serve(visit)).expect("there are threads");
        };
        Builder::new()
            .spawn(move || listener.incoming().flatten().for_each(accept))
            .expect("there are threads");
        Self { url, requests }
    }

    /// Its requests so far, each with its time.
    pub fn requests(&self) -> Vec<(Instant, String)> {
        self.requests.borrow().clone()
    }

    /// The least time between two of its requests.
    pub fn gap_min(&self) -> std::time::Duration {
        self.requests()
            .windows(2)
            .map(|it| it[1].0 - it[0].0)
            .min()
            .expect("there were two requests")
    }
}

impl MockSiteRequest {
    /// Responds with a status, further lines of the head, and a body that ends with the connection.
    pub fn respond(&mut self, status: u16, head: &str, body: impl AsRef<[u8]>) {
        let head = format!("HTTP/1.1 {status} -\r\nConnection: close\r\n{head}\r\n");
        // The client may disconnect at any time.
        self.stream.write_all(&[head.as_bytes(), body.as_ref()].concat()).ok();
    }

    /// Responds with HTML.
    pub fn html(&mut self, html: &str) {
        self.respond(200, "Content-Type: text/html\r\n", html);
    }
}
