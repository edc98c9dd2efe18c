//! The PDF worker process.

use std::path::Path;

use web_pages::pdf_text;

const WORKER: &str = env!("CARGO_BIN_EXE_pdf-worker");

/// Writes a PDF of one page with this content stream.
fn pdf(content: &str) -> Vec<u8> {
    let objects = [
        "<</Type/Catalog/Pages 2 0 R>>",
        "<</Type/Pages/Kids[3 0 R]/Count 1>>",
        "<</Type/Page/Parent 2 0 R/MediaBox[0 0 200 200]/Contents 4 0 R/Resources<</Font<</F 5 0 R>>>>>>",
        &format!("<</Length {}>>\nstream\n{content}\nendstream", content.len()),
        "<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>",
    ];
    let (mut file, mut table) =
        ("%PDF-1.4\n".to_owned(), "xref\n0 6\n0000000000 65535 f \n".to_owned());
    for (number, object) in (1..).zip(objects) {
        table.extend([format!("{:010} 00000 n \n", file.len())]);
        file.extend([format!("{number} 0 obj\n{object}\nendobj\n")]);
    }
    format!("{file}{table}trailer\n<</Size 6/Root 1 0 R>>\nstartxref\n{}\n%%EOF\n", file.len())
        .into_bytes()
}

#[tokio::test]
async fn text_is_extracted() {
    let text = pdf_text(Path::new(WORKER), &pdf("BT /F 12 Tf 20 100 Td (Hello, PDF) Tj ET")).await;
    assert_eq!(text.unwrap().trim(), "Hello, PDF");
}

#[tokio::test]
async fn failures_are_errors() {
    for (program, file) in [
        (WORKER, pdf("")[..100].to_vec()),
        (WORKER, vec![0; 200_000]),
        (WORKER, pdf("BT /Missing 12 Tf (The parser panics) Tj ET")),
        ("/nonexistent", pdf("")),
    ] {
        pdf_text(Path::new(program), &file).await.unwrap_err();
    }
}
